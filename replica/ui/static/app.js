// Chooses the view for the URL, subscribes to its topics, and renders it whenever something changes.

import {Connection, takeToken} from './connection.js';
import {render} from './dom.js';
import {applyTheme, sectionOf, shell} from './shell.js';
import audit from './views/audit.js';
import coverage from './views/coverage.js';
import drill from './views/drill.js';
import evacuations from './views/evacuations.js';
import external from './views/external.js';
import graph from './views/graph.js';
import identity from './views/identity.js';
import ingress from './views/ingress.js';
import maintenance from './views/maintenance.js';
import operations from './views/operations.js';
import overview from './views/overview.js';
import problems from './views/problems.js';
import rollout from './views/rollout.js';
import service from './views/service.js';
import services from './views/services.js';
import whatif from './views/whatif.js';
import {notice} from './widgets.js';

// A view has the topics that it needs, and a render function. One that is not in the navigation has a parent and a title.
// The server has the same list of paths.
const routes = [
  [/^\/$/, overview], [/^\/services$/, services], [/^\/services\/(.+)$/, service], [/^\/graph$/, graph],
  [/^\/operations$/, operations], [/^\/drills\/(.+)$/, drill], [/^\/rollouts\/(.+)$/, rollout],
  [/^\/identity$/, identity], [/^\/problems$/, problems], [/^\/audit$/, audit], [/^\/ingress$/, ingress],
  [/^\/sidecars$/, coverage], [/^\/external$/, external], [/^\/maintenance$/, maintenance], [/^\/what-if$/, whatif],
  [/^\/evacuations$/, evacuations],
];

const connection = new Connection(update);
let path, state, scheduled;
let returnTo; // the scroll position of a view to which the user has gone back, until its data has arrived

function decode(escaped) {
  try {
    return decodeURIComponent(escaped);
  } catch {
    return escaped; // it is not UTF-8
  }
}

// currentPage returns what a view gets: the URL, the data, and its own state, which lasts until the path changes.
function currentPage() {
  const [pattern, view] = routes.find(([p]) => p.test(location.pathname)) ?? routes[0];
  const overview = connection.topics.overview?.data;
  return {
    view, state, connection, overview, update, go, setQuery,
    id: decode(pattern.exec(location.pathname)?.[1] ?? ''),
    query: Object.fromEntries(new URLSearchParams(location.search)),
    topics: connection.topics,
    now: overview ? Date.parse(overview.status.time) : Date.now(),
    regions: overview?.status.regions.filter(r => !r.removed) ?? [],
  };
}

function draw() {
  scheduled = false;
  const samePath = path === location.pathname;
  if (!samePath) [path, state] = [location.pathname, {}];
  const page = currentPage();
  connection.watch({overview: {}, ...page.view.topics(page)}, samePath);
  document.title = `${connection.problem ? '(not live) ' : ''}${page.view.title?.(page) ?? sectionOf(page.view)[2]} · federator`;
  const root = document.getElementById('app');
  try {
    render(root, shell(page));
  } catch (error) {
    // Otherwise the last data that could be drawn would stay, and would be called live.
    render(root, shell({...page, view: {parent: page.view.parent, render: () => notice('bad', 'This view cannot be shown', String(error))}}));
    reportError(error);
  }
  if (returnTo) scrollTo(0, returnTo);
  if (connection.isComplete) returnTo = 0;
}

function update() {
  if (!scheduled) queueMicrotask(draw);
  scheduled = true;
}

function go(url) {
  const before = location.pathname;
  history.replaceState({scrollY}, '');
  returnTo = 0;
  history.pushState(null, '', url);
  draw();
  if (location.pathname === before) return;
  scrollTo(0, 0);
  document.querySelector('main').focus({preventScroll: true});
}

// setQuery changes parameters of the URL without a new entry in the browser's history.
function setQuery(changes) {
  const url = new URL(location);
  for (const [name, value] of Object.entries(changes)) {
    if (value) url.searchParams.set(name, value);
    else url.searchParams.delete(name);
  }
  history.replaceState(null, '', url);
  update();
}

document.addEventListener('click', event => {
  const link = event.target.closest('a[href^="/"]:not([target])');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  go(link.getAttribute('href'));
});

document.addEventListener('keydown', event => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.closest('input, select, dialog')) return;
  event.preventDefault();
  if (location.pathname !== '/services') go('/services');
  document.querySelector('input[type=search]')?.focus();
});

addEventListener('popstate', event => {
  document.querySelector('dialog')?.oncancel();
  returnTo = event.state?.scrollY;
  update();
});
addEventListener('resize', update);
addEventListener('hashchange', () => takeToken() && connection.restart());
takeToken();
applyTheme();
draw();
