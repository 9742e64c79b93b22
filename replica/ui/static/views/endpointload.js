// The requests to each endpoint of a service. Envoys count them by endpoint while a page asks.

import {h} from '../dom.js';
import {percent, plural, seconds, sum} from '../format.js';
import {status} from '../widgets.js';

export function endpointLoadHint(page) {
  const load = page.topics.endpointLoad?.data;
  return load?.endpoints.length > 0 ? `With the requests of Envoys in the last ${Math.round(seconds(load.covered))} s` : null;
}

// endpointLoad shows the requests and errors of all ports of an endpoint, or nothing if it has had none.
export function endpointLoad(page, endpoint) {
  const hostOf = address => address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
  const rows = (page.topics.endpointLoad?.data?.endpoints ?? [])
    .filter(row => row.cluster === endpoint.cluster && [row.address, hostOf(row.address)].includes(endpoint.address));
  const requests = sum(rows, row => Number(row.requests));
  const errors = sum(rows, row => Number(row.errors));
  if (requests === 0) return null;
  return h('span.row.endpoint-load',
    h('span.note', plural(requests, 'request')),
    errors > 0 && status('bad', `${percent(errors / requests)} errors`));
}
