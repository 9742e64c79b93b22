// Why requests and connections fail, and which rules refuse them.

import {h} from '../dom.js';
import {callerName, rate, sentence} from '../format.js';
import {failures, refusals, volume} from '../signals.js';
import {serviceLink, status, table} from '../widgets.js';

const keyColumns = {
  Caller: (page, {caller, cause}) => caller ? h('span.name', callerName(caller, page.overview.status.trustDomain))
    : h('span.soft', cause === 'plaintext-refused' ? 'no identity' : 'in another region'),
  Service: (_, {service, destinationKind}) => destinationKind === 'gateway' ? h('a', {href: '/ingress'}, service)
    : service.endsWith('/unknown-names') ? h('span.name', service) : serviceLink(service),
};

// causeTable takes rows of top that are grouped by cause and rule, and by the columns that are named.
export function causeTable(page, rows, ...columns) {
  return table(['Outcome', 'Cause', ...columns, '#Per second'], rows.map(row => [
    outcome(row),
    [
      h('div', {'data-cause': row.key.cause}, sentence(page.connection.session.causes?.[row.key.cause] ?? row.key.cause)),
      row.key.rule && h('div.soft', row.key.rule),
    ],
    ...columns.map(name => keyColumns[name](page, row.key)),
    [rate(volume(row)), row.tcp && h('span.soft', ' TCP')],
  ]), 'outcomes');
}

function outcome(row) {
  if (refusals(row) > 0) return status('refused', 'Refused');
  return failures(row) > 0 ? status('bad', 'Failed') : status('idle', 'No error');
}
