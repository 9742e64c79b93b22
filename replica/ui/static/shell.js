// Draws what surrounds every view: the navigation, and the state of the connection.

import {h} from './dom.js';
import {clock, plural, sentence} from './format.js';
import {icon} from './icons.js';
import {demoControls} from './views/demo.js';
import {empty, notice, status} from './widgets.js';

const sections = [
  ['overview', '/', 'Overview'],
  ['problems', '/problems', 'Problems'],
  ['services', '/services', 'Services'],
  ['graph', '/graph', 'Graph'],
  ['ingress', '/ingress', 'Ingress'],
  ['external', '/external', 'External'],
  ['coverage', '/sidecars', 'Sidecars'],
  ['whatif', '/what-if', 'What if'],
  ['evacuations', '/evacuations', 'Evacuations'],
  ['operations', '/operations', 'Drills and rollouts'],
  ['maintenance', '/maintenance', 'Maintenance'],
  ['identity', '/identity', 'Identity'],
  ['audit', '/audit', 'Audit log'],
];

// sectionOf returns the entry of the navigation that a view belongs to.
export const sectionOf = view => sections.find(([, href]) => href === (view.parent ?? location.pathname)) ?? sections[0];

const problemTitles = {
  lost: 'The agent does not answer', stopped: 'The connection is lost', token: 'This page needs its token',
  denied: 'The agent denies access',
};

const theme = () => localStorage.getItem('theme') ?? 'auto';

export function applyTheme() {
  document.documentElement.dataset.theme = theme();
}

function nextTheme(page) {
  localStorage.setItem('theme', {auto: 'light', light: 'dark'}[theme()] ?? 'auto');
  applyTheme();
  page.update();
}

export function shell(page) {
  const {problem, resuming} = page.connection;
  const [section] = sectionOf(page.view);
  const outdated = Boolean(problem || resuming);
  return [
    h('button.skip', {onclick: () => document.querySelector('main').focus()}, 'Skip to the content'),
    h('header.sidebar',
      h('a.brand', {href: '/'}, h('img', {src: '/static/logo.svg', alt: ''}), 'federator'),
      h('nav', {'aria-label': 'Views'}, sections.map(([name, href, label]) =>
        h('a', {href, 'aria-current': section === name && 'page'}, icon(name), h('span', label),
          name === 'problems' && !outdated && problemCount(page.overview)))),
      connectionState(page, outdated)),
    h('main', {tabindex: -1},
      h('div.alerts', {role: 'alert'}, problem && problemNotice(page, problem), !problem && replicaNotice(page)),
      h('div.view', {key: location.pathname, class: outdated ? 'outdated' : page.overview?.stale && 'stale', inert: outdated},
        content(page)),
      section === 'overview' && demoControls(page)),
  ];
}

function content(page) {
  const {problem, isComplete} = page.connection;
  if (!page.overview) return !problem && empty('Connecting to the agent…');
  return problem && !isComplete ? empty('This view has no data until the connection is back') : page.view.render(page);
}

// problemCount shows the worst problems on every view.
function problemCount(overview) {
  const {error, warning} = overview?.problemsBySeverity ?? {};
  if (!error && !warning) return null;
  const label = error ? plural(error, 'error') : plural(warning, 'warning');
  return h('span.count', {role: 'img', 'aria-label': label, title: label}, status(error ? 'bad' : 'warn', error || warning));
}

function connectionState(page, outdated) {
  const {overview, connection} = page;
  const self = overview?.status.self;
  const answering = outdated || !overview ? status('busy', 'Connecting') : status('info', 'Live');
  return h('div.connection',
    h('div', {id: 'connection'}, connection.problem ? status('bad', 'Not live') : answering),
    self && h('dl',
      h('dt', 'Trust domain'), h('dd', overview.status.trustDomain),
      h('dt', 'Replica'), h('dd', {id: 'replica'}, self.name),
      h('dt', 'Access'), h('dd', connection.session.allowChanges && overview.mayOperate ? 'Changes allowed' : 'Read-only')),
    h('button.quiet', {id: 'theme', onclick: () => nextTheme(page)}, icon('theme'), h('span', `Theme: ${theme()}`)));
}

function problemNotice(page, problem) {
  if (page.connection.session.demo && !page.overview && problem.code === 'lost') {
    return notice('busy', 'Waiting for the demo', sentence(problem.message) + '. This page continues by itself.');
  }
  const retrying = ['lost', 'stopped'].includes(problem.code) ? ' Reconnecting…' : '';
  const age = page.overview && page.connection.isComplete ? ` The data below is from ${clock(page.connection.updated)}.` : '';
  return notice('bad', `${problemTitles[problem.code] ?? 'The page cannot be updated'}.${age}${retrying}`, sentence(problem.message));
}

// replicaCaveat warns of a replica that answers, but may not know the truth.
export function replicaCaveat(overview) {
  const name = overview?.status.self.name;
  if (overview?.stale) return {tone: 'warn', title: 'This data may be incomplete or out of date', text: `Replica ${name} ${overview.stale}.`};
  if (overview?.status.isolated) {
    const text = `The fault is probably near ${name}. Other regions are shown as it last knew them.`;
    return {tone: 'warn', title: 'This replica reaches no other region', text};
  }
  return null;
}

// replicaNotice leaves the caveat to a view that has a banner of its own.
function replicaNotice(page) {
  const caveat = !page.view.hasBanner && replicaCaveat(page.overview);
  return caveat && notice(caveat.tone, caveat.title, caveat.text);
}
