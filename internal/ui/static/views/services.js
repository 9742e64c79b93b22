// The list of services. The agent searches and pages it.

import {h} from '../dom.js';
import {count, plural} from '../format.js';
import {regionColour, serviceState} from '../health.js';
import {checkbox, command, empty, heading, loaded, serviceLink, status, table, tag} from '../widgets.js';

const PAGE_SIZE = 50;

const pageNumber = query => Math.min(1e6, Math.max(1, parseInt(query.page) || 1));

export default {
  section: 'services',
  title: () => 'Services',
  topics: ({query}) => ({services: {search: query.q ?? '', unhealthy: Boolean(query.unhealthy), offset: (pageNumber(query) - 1) * PAGE_SIZE, limit: PAGE_SIZE}}),
  render: page => [
    heading('Services', `${plural(page.overview.status.services, 'service')} in ${plural(page.regions.length, 'region')}`),
    h('section.card',
      h('div.toolbar', searchBox(page),
        checkbox('Only with unhealthy endpoints', 'unhealthy', Boolean(page.query.unhealthy), on => page.setQuery({unhealthy: on && '1', page: ''}))),
      loaded(page.topics.services, found => results(page, found))),
  ],
};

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
  if (total === 0) {
    return empty('No cluster exports a service yet', h('p', 'Export one from Kubernetes, or apply a services file:'),
      command('federator export NAMESPACE/NAME --context CLUSTER'), command('federator services apply -f services.yaml'));
  }
  if (services.length === 0) return empty('No service matches', h('a', {href: '/services'}, 'Show all services'));
  const number = pageNumber(page.query);
  const first = (number - 1) * PAGE_SIZE;
  const turn = (label, to, disabled) => h('button', {disabled, onclick: () => page.setQuery({page: to > 1 && to})}, label);
  return [
    table(['Service', 'Health', '#Endpoints', 'Healthy by region', 'Ports'], services.map(s => [
      h('span.row', h('strong', serviceLink(s.name)), features(s)),
      status(...serviceState(s)),
      `${count(s.healthy)} / ${count(s.endpoints)}`,
      h('span.row', s.regions.map(r => h('span.tag', {class: r.healthy < r.endpoints && 'warn'},
        h('span.region', {class: regionColour(page, r.region)}, r.region), h('strong', `${r.healthy}/${r.endpoints}`)))),
      h('span.soft', s.ports.map(portName).join(', ')),
    ])),
    h('div.toolbar.pager', h('span.soft', {role: 'status'}, `${count(first + 1)} to ${count(first + services.length)} of ${count(matching)}`),
      matching > PAGE_SIZE && h('div.controls', turn('Previous', number - 1, number === 1), turn('Next', number + 1, first + PAGE_SIZE >= matching))),
  ];
}
