// The DNS lookups of a service. They show that plain clients use it, but not how often they call it.

import {count} from '../format.js';
import {card, note, table} from '../widgets.js';

export const lookupsTopic = page => ({service: page.id});

export function lookupsCard(page) {
  const {rows = [], gaps = []} = page.topics.lookups?.data ?? {};
  const cells = row => [
    row.zone ? `${row.region}/${row.zone}` : row.region,
    ...[row.answered, row.empty, row.notFound, row.refused].map(n => count(Number(n))),
    row.name,
  ];
  const hint = 'In the last minute. Lookups are not calls: resolvers cache answers, and clients keep connections';
  return rows.length > 0 && card({title: 'DNS lookups', id: 'lookups', hint},
    table(['Clients in', '#Answered', '#No address', '#Not found', '#Refused', 'Unknown name'], rows.map(cells)),
    gaps.map(gap => note(`Lookups of ${gap.region} are missing: ${gap.reason}.`)));
}
