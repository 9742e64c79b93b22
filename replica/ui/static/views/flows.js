// Where each region's traffic goes: as its clients have measured it, or else as its names resolve.

import {h} from '../dom.js';
import {list, percent, plural, sum} from '../format.js';
import {volume} from '../signals.js';
import {select} from '../widgets.js';

// flowTopic is the request for the rows that the functions below take.
export const flowTopic = filter => ({filter, by: ['client-region', 'region'], limit: 2000});

// betweenRegions leaves out the traffic that reached no endpoint, and that to external services.
function betweenRegions(page, top) {
  const names = new Set(page.regions.map(r => r.name));
  return (top?.rows ?? []).filter(row => names.has(row.key.clientRegion) && names.has(row.key.region) && volume(row) > 0);
}

// crossingRegions says how much of the measured traffic leaves its region.
export function crossingRegions(page, top) {
  const rows = betweenRegions(page, top);
  if (rows.length === 0) return 'none reached an endpoint';
  return `${percent(sum(rows.filter(({key}) => key.region !== key.clientRegion), volume) / sum(rows, volume))} measured across regions`;
}

// flowsOf replaces the resolved flows of each region whose clients report traffic. Only a measured flow has a rate.
export function flowsOf(page, resolved, top) {
  const isOut = name => page.regions.some(r => r.name === name && r.reach === 'out');
  const rows = page.query.flows === 'resolved' ? [] : betweenRegions(page, top).filter(row => !isOut(row.key.clientRegion));
  const measured = Map.groupBy(rows, row => row.key.clientRegion);
  const flows = [
    ...resolved.filter(flow => !measured.has(flow.from)),
    ...rows.map(row => ({
      from: row.key.clientRegion,
      to: row.key.region,
      share: volume(row) / sum(measured.get(row.key.clientRegion), volume),
      rate: volume(row),
    })),
  ];
  const position = name => page.regions.findIndex(r => r.name === name);
  return flows.sort((a, b) => position(a.from) - position(b.from) || position(a.to) - position(b.to));
}

// flowHeader returns the header of the card with some flows. resolution says what the resolved ones stand for.
export function flowHeader(page, flows, resolution) {
  const regions = some => [...new Set(some.map(flow => flow.from))];
  const measured = regions(flows.filter(flow => flow.rate));
  const resolved = regions(flows.filter(flow => !flow.rate));
  const named = resolved.length > 3 ? plural(resolved.length, 'region') : list(resolved);
  let hint = `Not measured: ${resolution}`;
  if (measured.length > 0) hint = 'Measured by Envoy and gRPC clients' + (resolved.length > 0 ? `. For ${named}: ${resolution}` : '');
  const options = [['', 'Traffic'], ['resolved', 'Resolutions']];
  return {
    title: measured.length > 0 ? 'Where traffic goes' : 'Where clients are sent',
    hint: flows.length > 0 && h('span', {id: 'flow-basis'}, hint),
    controls: select('Draw', 'flows', page.query.flows ?? '', options, value => page.setQuery({flows: value})),
  };
}
