// The list of services. The agent searches and pages it.

import {h} from '../dom.js';
import {count, plural} from '../format.js';
import {firstReason, regionColour, stateOf} from '../health.js';
import {trafficCells} from '../signals.js';
import {checkbox, command, empty, heading, loaded, select, serviceLink, status, table, tag} from '../widgets.js';
import {primaryOf, primaryStatus} from './primary.js';

const PAGE_SIZE = 50;
const MAX_REGION_TAGS = 3;
const DEFAULT_SORT = 'health';
// The orders that the agent knows, with the titles of their columns.
const sorts = new Map([
  ['name', 'Service'], ['health', 'Health'], ['requests', '#Requests/s'], ['errors', '#Errors'],
  ['p50', '#p50'], ['p95', '#p95'], ['p99', '#p99'],
]);

const pageNumber = query => Math.min(1e6, Math.max(1, parseInt(query.page) || 1));
const sortOf = query => sorts.has(query.sort) ? query.sort : DEFAULT_SORT;

export default {
  topics: ({query}) => ({
    services: {
      search: query.q ?? '',
      unhealthy: Boolean(query.unhealthy),
      sort: sortOf(query),
      reverse: Boolean(query.reverse),
      offset: (pageNumber(query) - 1) * PAGE_SIZE,
      limit: PAGE_SIZE,
    },
    primaries: {},
  }),
  render: page => [
    heading('Services', `${plural(page.overview.status.services, 'service')}, with the traffic of all regions in the last minute`),
    h('section.card',
      h('div.toolbar', searchBox(page),
        checkbox('Only those that are not healthy', 'unhealthy', Boolean(page.query.unhealthy),
          on => page.setQuery({unhealthy: on && '1', page: ''})),
        h('span.phone-only', select('Sort by', 'sort', sortOf(page.query), sortOptions,
          sort => page.setQuery({sort, reverse: '', page: ''})))),
      loaded(page.topics.services, found => results(page, found))),
  ],
};

const sortOptions = [...sorts].map(([sort, title]) => [sort, title.replace('#', '')]);

export const exportHelp = () => [
  h('p', 'On Kubernetes:'), command('federator export SERVICE -n NAMESPACE --context CLUSTER'),
  h('p', 'On machines:'), command('federator apply -f services.yaml'),
];

// searchBox changes the URL, and with it the agent's stream, when the user pauses typing.
function searchBox(page) {
  const {state} = page;
  const oninput = event => {
    state.typed = event.target.value;
    clearTimeout(state.timer);
    state.timer = setTimeout(() => {
      const q = state.typed;
      state.typed = null;
      if (location.pathname === '/services') page.setQuery({q, page: ''});
    }, 150);
  };
  return h('input', {type: 'search', name: 'q', maxlength: 60, placeholder: 'Search by namespace or name  ( / )', 'aria-label': 'Search services', value: state.typed ?? page.query.q ?? '', oninput});
}

export const portName = port => `${port.number}/${port.appProtocol || port.protocol}`;
export const features = s => [s.mtls && tag('mTLS', 'lock'), s.routed && tag('routed', 'graph'), s.headless && tag('headless')];

function results(page, {services, matching, total}) {
  if (total === 0) return empty('No cluster exports a service yet', exportHelp());
  if (services.length === 0) return empty('No service matches', h('a', {href: '/services'}, 'Show all services'));
  const number = pageNumber(page.query);
  const first = (number - 1) * PAGE_SIZE;
  const turn = (label, to, disabled) => h('button', {disabled, onclick: () => page.setQuery({page: to > 1 && to})}, label);
  return [
    table([...sortableColumns(page), 'Healthy endpoints'], services.map(s => [
      [h('strong.name', serviceLink(s.name)), h('div.row', h('span.soft', s.ports.map(portName).join(', ')), features(s))],
      [status(...stateOf(page, s.health)), firstReason(s.health, s.name)],
      ...trafficCells(s.traffic),
      endpoints(page, s),
    ]), 'signals services'),
    h('div.toolbar.pager', h('span.soft', {role: 'status'}, `${count(first + 1)} to ${count(first + services.length)} of ${count(matching)}`),
      matching > PAGE_SIZE && h('div.controls', turn('Previous', number - 1, number === 1), turn('Next', number + 1, first + PAGE_SIZE >= matching))),
  ];
}

// sortableColumns sort by a click, and in reverse by another.
function sortableColumns(page) {
  return [...sorts].map(([sort, title]) => {
    const chosen = sort === sortOf(page.query);
    const reverse = Boolean(page.query.reverse);
    return {
      title,
      sorted: chosen && ((sort === 'name') === reverse ? 'descending' : 'ascending'),
      onSort: () => page.setQuery({sort: sort !== DEFAULT_SORT && sort, reverse: chosen && !reverse && '1', page: ''}),
    };
  });
}

// endpoints names the regions of a service, or only those that lack endpoints if it has many.
function endpoints(page, s) {
  const primary = primaryOf(page, s.name);
  if (primary) return primaryStatus(primary);
  const named = s.regions.length > MAX_REGION_TAGS ? s.regions.filter(r => r.healthy < r.endpoints) : s.regions;
  const regionTag = r => h('span.tag', {class: r.healthy < r.endpoints && 'warn'},
    h('span.region', {class: regionColour(page, r.region)}, r.region), h('strong', `${r.healthy}/${r.endpoints}`));
  return h('span.row',
    h('span.unbroken', `${count(s.healthy)} of ${count(s.endpoints)}`),
    s.regions.length > MAX_REGION_TAGS && h('span.soft.unbroken', `in ${s.regions.length} regions`),
    named.slice(0, MAX_REGION_TAGS).map(regionTag),
    named.length > MAX_REGION_TAGS && tag(`${named.length - MAX_REGION_TAGS} more`),
    s.inMaintenance > 0 && tag(`${s.inMaintenance} in maintenance`, 'maintenance'));
}
