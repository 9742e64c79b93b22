// One rollout: each region's step, the commands that steer it, and its evidence.

import {call} from '../connection.js';
import {h} from '../dom.js';
import {cli, count, decodeJSON, nameOf, percent, sentence} from '../format.js';
import {regionName} from '../health.js';
import {ago, badge, card, changeButton, command, empty, facts, failure, heading, loaded, notice, readOnlyNote, serviceLink, status, table, tile} from '../widgets.js';

const tones = {finished: 'good', 'rolled-back': 'bad', refused: 'bad', aborted: 'idle', paused: 'warn'};
const verdicts = {passed: 'good', failed: 'bad', promoted: 'info'};

export const rolloutState = r => [tones[r.state] ?? 'busy', sentence(r.state.replace('-', ' '))];

export default {
  parent: '/operations',
  title: page => 'Rollout ' + page.id,
  topics: page => ({operations: {rollout: page.id}}),
  render: page => [h('a.back', {href: '/operations'}, '← Drills and rollouts'), loaded(page.topics.operations, ({rollout}) => rollout ? details(page, decodeJSON(rollout))
    : [heading(page.id), h('section.card', empty('This replica does not know this rollout', h('p', 'Only the last rollouts of each service are kept.')))])],
};

function details(page, r) {
  const ended = ['finished', 'rolled-back', 'aborted', 'refused'].includes(r.state);
  const stepOf = step => step.verdict ? [verdicts[step.verdict], step.verdict] : ended ? ['idle', 'undecided'] : ['busy', 'running'];
  return [
    heading([`${nameOf(r.service)} → ${r.spec.to}`, badge(...rolloutState(r))], [`Rollout ${r.id}, created `, ago(r.created, page.now)], !ended && buttons(page, r)),
    failure(page.state),
    h('div.stack',
      r.abort && notice(rolloutState(r)[0], `${r.abort.region} ended the rollout, and ${nameOf(r.from)} serves all traffic`, sentence(r.abort.reason)),
      r.state === 'finished' && notice('good', `Every region switched to ${r.spec.to}`)),
    h('div.tiles',
      tile('Requests', count(r.cost.requests), `answered by ${r.spec.to}`),
      tile('Failed', count(r.cost.errors), r.cost.requests ? percent(r.cost.errors / r.cost.requests) + ' of them' : ''),
      tile('Cost', count(r.cost.extraErrors), 'failures above the stable version’s rate')),
    card({title: 'Steps'}, steps(page, r, ended, stepOf), facts([
      [r.state === 'finished' ? 'Previous version' : 'Stable version', serviceLink(nameOf(r.from))],
      ['New version', serviceLink(`${r.service.namespace}/${r.spec.to}`)],
      ['Shortest step', r.spec.interval], ['Requests per step', r.spec.analysis?.minRequests], ['Started by', r.actor], ['Reason', r.reason],
    ])),
    card({title: ended ? 'Report' : 'Evidence so far', id: ended && 'report', hint: 'The new version beside the stable one, in each step and region'}, evidence(page, r, stepOf),
      ended && command(cli`federator rollout report ${r.id} -o html --file report.html`)),
  ];
}

function buttons(page, r) {
  const button = (verb, className, consequence) => changeButton(page, sentence(verb),
    {id: verb, class: className, ask: consequence && [`${sentence(verb)} the rollout?`, consequence, sentence(verb)]},
    () => call('command-rollout', {rollout: r.id, verb, reason: 'from the web page'}));
  return [
    readOnlyNote(page), button(r.pause?.paused ? 'resume' : 'pause'),
    button('promote', null, 'The current step passes without its evidence, and the new version gets more traffic.'),
    button('abort', 'danger', `All traffic returns to ${nameOf(r.from)} in every region.`),
  ];
}

function steps(page, r, ended, stepOf) {
  return table(['Clients in', 'Steps', '#Share now', ...ended ? [] : ['Waits for']], r.ballots.map(ballot => [
    regionName(page, ballot.region),
    h('ol.steps', r.spec.steps.map((share, i) => {
      const step = ballot.steps?.find(s => s.number === i + 1);
      return h('li', {title: step ? stepOf(step)[1] : 'not reached'}, step ? badge(stepOf(step)[0], share + '%') : h('span.status.badge.future', share + '%'));
    })),
    h('strong', (r.percents[ballot.region] ?? 0) + '%'), ...ended ? [] : [h('span.soft', sentence(ballot.hold?.message ?? ''))],
  ]));
}

function evidence(page, r, stepOf) {
  const rows = r.ballots.flatMap(ballot => (ballot.steps ?? []).map(step => ({ballot, step}))).sort((a, b) => a.step.number - b.step.number);
  if (rows.length === 0) return empty('No step has begun');
  const errors = m => m?.requests ? percent(m.errorRate) : '–';
  const duration = text => text?.replace(/(\.\d)\d+/, '$1').replace(/(\d)([mµ]?s)$/, '$1 $2') ?? '–';
  const columns = ['Step', 'Region', '#Requests', '#Errors', '#Latency', '#p99', '#Healthy', 'Verdict'];
  return table(columns, rows.map(({ballot, step}) => {
    const {canary, stable, healthy = 0, endpoints = 0} = step.evidence ?? {};
    const compared = of => [h('div', of(canary)), of(stable) !== '–' && h('div.soft', `stable ${of(stable)}`)];
    return [
      step.percent + '%',
      regionName(page, ballot.region),
      count(canary?.requests ?? 0),
      compared(errors),
      compared(m => duration(m?.latency)),
      compared(m => duration(m?.p99)),
      step.evidence ? `${healthy}/${endpoints}` : '–',
      status(...stepOf(step)),
    ];
  }));
}
