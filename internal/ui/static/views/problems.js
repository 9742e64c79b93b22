// What "federator check" reports, and the audit log.

import {h} from '../dom.js';
import {plural, sentence} from '../format.js';
import {icon} from '../icons.js';
import {ago, badge, card, command, empty, heading, loaded, table, tag} from '../widgets.js';
import {commandsIn} from './commands.js';

const severities = {error: 'bad', warning: 'warn', info: 'info'};
const MAX_SHOWN = 100;

export default {
  section: 'problems',
  title: () => 'Problems',
  topics: () => ({check: {}, audit: {limit: 50}}),
  render: page => [
    heading('Problems', `What federator check finds from ${page.overview.status.self.region}. It runs every few seconds while this view is open.`),
    h('div.stack', {id: 'problems'}, loaded(page.topics.check, check => findings(page, check))),
    card({title: 'Audit log', id: 'audit', hint: `The last 50 changes in ${page.overview.status.self.region}`}, loaded(page.topics.audit, audit => auditLog(page, audit.entries))),
  ],
};

function findings(page, {problems, checked}) {
  const counts = Object.entries(severities).map(([severity, tone]) => {
    const n = problems.filter(p => p.severity === severity).length;
    return n > 0 && badge(tone, plural(n, severity === 'info' ? 'note' : severity));
  });
  return [
    problems.length ? h('div.row', counts) : h('section.card', empty([h('span.good', icon('good')), 'No problems found'], h('p', `All ${checked.length} checks passed.`))),
    h('div.stack', [...Map.groupBy(problems.slice(0, MAX_SHOWN), p => p.severity + p.code).values()].map(alike => problemCard(page, alike))),
    problems.length > MAX_SHOWN && h('div', h('p.note', `Only the first ${MAX_SHOWN} are shown. To see all, run:`), command('federator check')),
    h('details', h('summary', 'What was checked'), h('div.row', checked.map(name => tag(name)))),
  ];
}

// problemCard shows the first of the problems that have the same code, and folds the others away.
function problemCard(page, [first, ...others]) {
  const tone = severities[first.severity] ?? 'info';
  const origin = p => [p.since && [' · began ', ago(p.since, page.now)], p.replicas.length > 0 && ` · found by ${p.replicas.join(', ')}`];
  const finding = p => h('dl.finding',
    h('dt', 'Found'), h('dd', p.found), h('dt', 'Expected'), h('dd', p.expected), h('dt', 'What to do'), h('dd', sentence(p.action), commandsIn(p.action).map(command)));
  return card({key: first.code, title: first.subject, hint: [first.code, origin(first)], controls: badge(tone, first.severity), class: 'edge-' + tone}, finding(first),
    others.length > 0 && h('details.alike', h('summary', `${others.length} more like this`), others.map(p => [h('h3', p.subject, h('span.soft', origin(p))), finding(p)])));
}

function auditLog(page, entries) {
  if (entries.length === 0) return empty('No changes have been recorded');
  const short = id => id.replace(`spiffe://${page.overview.status.trustDomain}/`, '…/');
  return table(['When', 'Action', 'Subject', 'Actor', 'Detail'], entries.map(e => [
    ago(e.time, page.now), h('strong.unbroken', e.action), h('span.unbroken', short(e.subject)), h('span.soft', {title: `${e.actor}, from ${e.origin}`}, short(e.actor)), h('span.soft.clamped', {title: e.detail}, e.detail),
  ]));
}
