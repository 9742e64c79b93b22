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
    h('div.stack', problems.slice(0, MAX_SHOWN).map(p => problemCard(page, p))),
    problems.length > MAX_SHOWN && h('div', h('p.note', `Only the first ${MAX_SHOWN} are shown. To see all, run:`), command('federator check')),
    h('details', h('summary', 'What was checked'), h('div.row', checked.map(name => tag(name)))),
  ];
}

function problemCard(page, p) {
  const tone = severities[p.severity] ?? 'info';
  const hint = [p.code, p.since && [' · began ', ago(p.since, page.now)], p.replicas.length > 0 && ` · found by ${p.replicas.join(', ')}`];
  return card({title: p.subject, hint, controls: badge(tone, p.severity), class: 'edge-' + tone},
    h('dl.finding', h('dt', 'Found'), h('dd', p.found), h('dt', 'Expected'), h('dd', p.expected), h('dt', 'What to do'), h('dd', sentence(p.action), commandsIn(p.action).map(command))));
}

function auditLog(page, entries) {
  if (entries.length === 0) return empty('No changes have been recorded');
  return table(['When', 'Action', 'Subject', 'Actor', 'Detail'], entries.map(e => [
    ago(e.time, page.now), h('strong', e.action), e.subject, h('span.soft', {title: e.origin}, e.actor), h('span.soft', e.detail),
  ]));
}
