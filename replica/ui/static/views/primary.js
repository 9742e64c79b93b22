// Which region gets the traffic of a service with one writer. The views need the topic primaries.

import {ago, card, facts, status} from '../widgets.js';

export const primaryOf = (page, service) => page.topics.primaries?.data?.primaries.find(p => p.service === service);

export function primaryStatus({state, region, switchingTo}) {
  return status(...{
    serving: ['info', `The primary is ${region}`],
    switching: ['busy', `Switching to ${switchingTo}; no region gets traffic`],
    failed: ['bad', `The primary in ${region} has failed`],
    unconfirmed: ['bad', `The primary in ${region} is unconfirmed, and gets no traffic`],
  }[state] ?? ['bad', 'No region is the primary']);
}

// isStandby reports whether an endpoint of the page's service fails its check because another server takes the writes.
export function isStandby(page, endpoint) {
  const primary = primaryOf(page, page.id);
  return primary && endpoint.health === 'unhealthy' && (primary.state === 'serving' || primary.region !== endpoint.region);
}

export function primaryCard(page) {
  const p = primaryOf(page, page.id);
  return p && card({title: primaryStatus(p), id: 'primary', hint: 'The service has one writer. Its standbys fail their check on purpose'},
    facts([
      ['Takes writes', p.passing.join(', ') || 'no region'], ['Standbys', p.standbys.join(', ') || 'none'], ['Term', p.term],
      ['Last planned switch', p.rehearsed ? ago(p.rehearsed, page.now) : 'never'],
    ]));
}
