// What "federator check" reports.

import {h} from '../dom.js';
import {plural, sentence} from '../format.js';
import {problemTitle, reasonList, stateOf} from '../health.js';
import {ago, badge, card, command, empty, folded, heading, loaded, serviceLink, serviceURL, status, tag} from '../widgets.js';
import {historyCard} from './episodes.js';

const severities = {error: 'bad', warning: 'warn', info: 'info'};
const MAX_SHOWN = 100;
const MAX_LINKS = 5;
const MAX_EFFECTS = 5;

export default {
  topics: () => ({problems: {history: true}}),
  render: page => [
    heading('Problems', `What federator check finds from ${page.overview.status.self.region}`),
    h('div.stack', {id: 'problems'}, loaded(page.topics.problems, found => findings(page, found))),
    historyCard(page),
  ],
};

// severityBadges takes the number of problems of each severity.
export function severityBadges(counts) {
  return Object.entries(severities).map(([severity, tone]) =>
    counts[severity] > 0 && badge(tone, plural(counts[severity], severity === 'info' ? 'note' : severity)));
}

function findings(page, {problems, checked, health}) {
  const bySeverity = Map.groupBy(problems, p => p.problem.severity);
  const counts = Object.fromEntries([...bySeverity].map(([severity, found]) => [severity, found.length]));
  return [
    problems.length && checked.length ? h('div.row', severityBadges(counts)) : noProblems(page, checked, health),
    problemCards(page, problems.slice(0, MAX_SHOWN)),
    problems.length > MAX_SHOWN && h('div', h('p.note', `Only the first ${MAX_SHOWN} are shown. To see all, run:`), command('federator check')),
    checked.length > 0 && h('details', h('summary', 'What was checked'), h('div.row', checked.map(name => tag(name)))),
  ];
}

function noProblems(page, checked, health) {
  const title = checked.length ? 'No problems found' : 'The checks have no current result';
  const passed = checked.length > 0 && h('p', `All ${checked.length} checks passed.`);
  return h('section.card', empty(title, passed, h('p', 'The federation: ', status(...stateOf(page, health)))), reasonList(page, health));
}

// labelOf is how an effect names its cause.
const labelOf = ({problem: p}) => `${p.subject} (${p.code})`;

// problemCards keeps the order of the replica, and puts each effect into the card of its cause. It folds no problem away
// that makes calls fail or has effects.
export function problemCards(page, problems) {
  const labels = new Set(problems.map(labelOf));
  const {effects = [], causes = []} = Object.groupBy(problems, p => labels.has(p.problem.causedBy) ? 'effects' : 'causes');
  const byCause = Map.groupBy(effects, p => p.problem.causedBy);
  const groups = Map.groupBy(causes, p => p.hurtsUsers || byCause.has(labelOf(p)) ? p : p.problem.severity + p.problem.code);
  return h('div.stack', [...groups.values()].map(alike => problemCard(page, alike, byCause.get(labelOf(alike[0])) ?? [])));
}

// problemCard shows the first of the problems that have the same code, and folds the others away.
function problemCard(page, [first, ...others], effects) {
  const {severity, code, subject} = first.problem;
  const tone = severities[severity] ?? 'info';
  const origin = ({problem: p}) => [
    p.since && [' · began ', ago(p.since, page.now)],
    p.replicas.length > 0 && ` · found by ${p.replicas.join(', ')}`,
  ];
  const controls = [[first, ...effects].some(p => p.hurtsUsers) && tag('calls fail'), badge(tone, severity)];
  const hint = [h('strong', subject), ` · ${code}`, origin(first)];
  return card({key: code, title: problemTitle(page, code) ?? code, hint, controls, class: 'edge-' + tone},
    finding(first),
    effects.length > 0 && effectList(page, effects),
    others.length > 0 && h('details.alike', h('summary', `${others.length} more like this`),
      others.map(p => [h('h3', p.problem.subject, h('span.soft', origin(p))), finding(p)])));
}

function effectList(page, effects) {
  const effect = ({problem: p}) => h('li',
    status(severities[p.severity] ?? 'info', p.severity),
    h('span', h('strong', (problemTitle(page, p.code) ?? p.code) + '.'), ' ', sentence(`${p.subject}: ${p.found}`)),
    p.services.length === 1 && h('a', {href: serviceURL(p.services[0])}, 'Service'));
  return h('div.effects', h('h3', `It causes ${plural(effects.length, 'other problem')}`),
    folded(effects, MAX_EFFECTS, some => h('ul.causes', some.map(effect))));
}

function finding({problem: p, commands}) {
  const more = p.services.length - MAX_LINKS;
  const affected = h('dd.row', p.services.slice(0, MAX_LINKS).map(serviceLink), more > 0 && h('span.soft', `and ${more} more`));
  return h('dl.finding',
    h('dt', 'Found'), h('dd', p.found),
    h('dt', 'Expected'), h('dd', p.expected),
    p.services.length > 0 && [h('dt', 'Affects'), affected],
    h('dt', 'What to do'), h('dd', sentence(p.action), commands.map(c => command(c.line, c.destructive))));
}
