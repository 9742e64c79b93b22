// The DNS lookups of a service. They show that plain clients use it, but not how often they call it.

import {count} from '../format.js';
import {card, loaded, note, table} from '../widgets.js';

export function lookupsCard(page) {
  const cells = row => [
    row.zone ? `${row.region}/${row.zone}` : row.region,
    ...[row.answered, row.empty, row.notFound, row.refused].map(n => count(Number(n))),
    row.name,
  ];
  const hint = 'In the last minute. Lookups are not calls: resolvers cache answers, and clients keep connections';
  return card({title: 'DNS lookups', id: 'lookups', hint}, loaded(page.topics.lookups, ({rows, gaps}) => [
    rows.length === 0 ? note('No lookups were reported.')
      : table(['Clients in', '#Answered', '#No address', '#Not found', '#Refused', 'Unknown name'], rows.map(cells)),
    gaps.map(gap => note(`Lookups of ${gap.region} are missing: ${gap.reason}.`))]));
}
