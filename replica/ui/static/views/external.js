// The services outside the federation that ExternalService objects declare.

import {h} from '../dom.js';
import {firstReason, stateOf} from '../health.js';
import {SIGNAL_COLUMNS, trafficCells} from '../signals.js';
import {command, empty, heading, loaded, partialTable, status} from '../widgets.js';

export default {
  title: () => 'External services',
  topics: () => ({external: {}}),
  render: page => [
    heading('External services', 'Servers outside the federation, and the calls that sidecars reported in the last minute'),
    h('section.card', loaded(page.topics.external, found => list(page, found))),
  ],
};

function list(page, {services, total}) {
  if (total === 0) {
    return empty('No external service is declared',
      h('p', 'An ExternalService gives the calls to an outside host timeouts, retries and TLS, and shows them here. Apply one with:'),
      command('federator apply -f external.yaml'));
  }
  return partialTable(total, ['Service', 'Health', ...SIGNAL_COLUMNS, 'Hosts', 'Ports', 'Exit'], services.map(s => [
    [h('strong.name', s.name), s.cluster && h('div.soft', s.cluster)],
    [status(...stateOf(page, s.health)), firstReason(s.health, s.name)],
    ...trafficCells(s.traffic),
    s.hosts.map(host => h('div.name', host)),
    s.ports.map(port => h('div.soft', port)),
    s.via ? [h('div.name', s.via), s.exits.map(exit => h('div.soft', exit))] : h('div.soft', 'direct'),
  ]), 'signals');
}
