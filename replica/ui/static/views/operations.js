// The lists of drills and rollouts, and the forms that plan new ones.

import {h} from '../dom.js';
import {decodeJSON, nameOf, sentence} from '../format.js';
import {ago, card, empty, heading, loaded, status, table} from '../widgets.js';
import {drillState, outcomeOf} from './drill.js';
import {drillForm} from './drillform.js';
import {rolloutState} from './rollout.js';
import {rolloutForm} from './rolloutform.js';

export default {
  topics: () => ({operations: {}}),
  render: page => [
    heading('Drills and rollouts', 'Practise a failover, or move traffic to a new version step by step'),
    page.query.plan === 'drill' ? drillForm(page) : page.query.plan === 'rollout' && rolloutForm(page),
    card({title: 'Drills', controls: planButton(page, 'drill')}, loaded(page.topics.operations, all => drills(page, all))),
    card({title: 'Rollouts', controls: planButton(page, 'rollout')}, loaded(page.topics.operations, all => rollouts(page, all.rollouts.map(decodeJSON)))),
  ],
};

function planButton(page, kind) {
  const onclick = () => {
    page.go('/operations?plan=' + kind);
    document.querySelector('form :is(input, select)').focus();
  };
  return h('button', {id: 'new-' + kind, class: !page.query.plan && 'primary', onclick}, `Plan a ${kind}`);
}

function drills(page, {drills: all, drillVerdicts}) {
  if (all.length === 0) return empty('No drills yet', h('p', 'A drill moves traffic away from a region on purpose, and reports whether every client followed.'));
  return table(['Drill', 'Result', 'Created', 'By', 'Reason'], all.map(d => [
    h('a', {href: '/drills/' + encodeURIComponent(d.id)}, h('strong', `${sentence(d.kind)} ${d.scope}`)),
    [status(...drillState(d, drillVerdicts[d.id])), drillVerdicts[d.id] && h('div.soft', outcomeOf(d))],
    ago(d.created, page.now), h('span.soft', d.actor), d.reason,
  ]));
}

function rollouts(page, all) {
  if (all.length === 0) return empty('No rollouts yet', h('p', 'A rollout sends a growing share of the traffic to a new version, and rolls back in every region if it fails.'));
  return table(['Rollout', 'State', 'Created', 'By', 'Result'], all.map(r => [
    h('a', {href: '/rollouts/' + encodeURIComponent(r.id)}, h('strong', `${nameOf(r.service)} → ${r.to.name}`)),
    status(...rolloutState(r)), ago(r.created, page.now), h('span.soft', r.actor), r.reason ?? (r.active ? 'Serves all traffic' : ''),
  ]));
}
