// The networks, their gateways, and the paths from the connected replica's network to the others.

import {h} from '../dom.js';
import {count, list, plural} from '../format.js';
import {regionName} from '../health.js';
import {card, note, status, table} from '../widgets.js';

const pathStates = {
  up: ['good', 'Up'], down: ['bad', 'Down'], 'no-local-gateway': ['bad', 'No local gateway'], 'no-remote-gateway': ['bad', 'No remote gateway'],
};
const gatewayStates = {
  ready: ['good', 'Ready'], draining: ['busy', 'Draining'], unreachable: ['bad', 'Unreachable'],
  registered: ['good', 'Registered'], withdrawn: ['warn', 'Withdrawn'], unknown: ['idle', 'Not probed yet'],
};

const stateOf = (states, {state, error}) => [status(...states[state] ?? ['idle', state]), error && h('div.soft', error)];

// networkCards returns nothing for a federation without networks.
export function networkCards(page) {
  const {topology} = page.overview.status;
  return topology && [topology.paths.length > 0 && paths(page, topology), gateways(page, topology)];
}

function paths(page, {network, paths, lanes}) {
  return card({title: 'Paths', hint: `From network ${network} to the regions of other networks`, id: 'paths'},
    table(['Region', 'Network', 'State', '#Local gateways'], paths.map(p => [regionName(page, p.region), p.network, stateOf(pathStates, p), count(p.gateways.length)])),
    lanes?.limit > 0 && note(`${count(lanes.open + lanes.opening)} of ${count(lanes.limit)} lanes are in use.`));
}

function gateways(page, {networks, gateways}) {
  const without = networks.map(n => n.name).filter(name => !gateways.some(g => g.network === name));
  return card({title: 'Gateways', hint: `${plural(gateways.length, 'gateway')} in ${plural(networks.length, 'network')}`, id: 'gateways'},
    gateways.length > 0 && table(['Gateway', 'Region', 'Network', 'State', 'Address', 'Advertised'], gateways.map(g => [
      h('strong', g.name), regionName(page, g.region), g.network, stateOf(gatewayStates, g), h('span.soft', g.address),
      g.advertised.length > 0 ? h('span.soft', g.advertised.join(', ')) : status('warn', 'Pending'),
    ])),
    without.length > 0 && note(`There is no gateway in ${list(without)}.`));
}
