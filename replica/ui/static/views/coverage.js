// Which workloads have no sidecar, and which calls are still in plaintext.

import {h} from '../dom.js';
import {count, plural, rate, sum} from '../format.js';
import {regionName} from '../health.js';
import {card, empty, gapNotices, heading, loaded, meter, partialTable, serviceLink, table, tile} from '../widgets.js';

const MAX_UNFOLDED = 10;
const MAX_NAMED = 3;

export default {
  topics: () => ({coverage: {}}),
  render: page => [
    heading('Sidecars', 'Which workloads are not meshed, and which calls are still in plaintext'),
    loaded(page.topics.coverage, coverage => details(page, coverage)),
  ],
};

function details(page, c) {
  return [
    gapNotices(c.gaps),
    h('div.tiles',
      tile('Endpoints with a sidecar', count(sum(c.clusters, x => x.withSidecar)),
        `of ${count(sum(c.clusters, x => x.endpoints))} exported`),
      tile('Services not fully meshed', count(c.totalServices), `of ${count(page.overview.status.services)}`),
      tile('Calls in plaintext', c.totalPlaintext === 0 && c.gaps.length > 0 ? '–' : count(c.totalPlaintext), 'made by Envoys')),
    card({title: 'Calls in plaintext', id: 'plaintext', hint: 'Made by Envoys in the last minute'}, plaintext(page, c)),
    c.callers?.length > 0 && card({title: 'Callers without a sidecar', hint: 'In the last 5 minutes. They would fail under mTLS'},
      table(['Service', 'Port', 'Caller'], c.callers.map(call => [serviceLink(call.service), call.port, call.caller]))),
    c.cluster && card({title: `Pods in ${c.cluster}`, hint: 'Exported or not'}, namespaces(c.namespaces)),
    card({title: 'Services with endpoints that have no sidecar', hint: 'Such an endpoint may still use xDS by itself'}, services(c)),
    card({title: 'Clusters', hint: 'Their exported endpoints'}, clusters(page, c.clusters)),
  ];
}

const covered = (part, all) => h('span.share.wide', meter(part / all, 'busy'), `${count(part)} of ${count(all)}`);

// some names the first few of a total.
function some(names, total = names.length) {
  const shown = names.slice(0, MAX_NAMED);
  return h('span.soft', shown.join(', '), total > shown.length && ` and ${count(total - shown.length)} more`);
}

function plaintext(page, {plaintext, totalPlaintext, gaps}) {
  if (plaintext.length === 0 && gaps.length > 0) return empty('Plaintext calls are unknown', h('p', 'Some reports are missing.'));
  if (plaintext.length === 0) return empty('No Envoy reports a call in plaintext');
  return partialTable(totalPlaintext, ['Service', 'Caller', 'From', '#Requests/s', '#Connections/s'], plaintext.map(call => [
    serviceLink(call.service),
    call.caller || h('span.soft', 'not known'),
    call.clientRegion && regionName(page, call.clientRegion),
    call.requestsPerSecond ? rate(call.requestsPerSecond) : '–',
    call.connectionsPerSecond ? rate(call.connectionsPerSecond) : '–',
  ]));
}

function namespaces(all) {
  if (all.length === 0) return empty('The cluster has no pods');
  return table(['Namespace', 'With a sidecar', 'Without'], all.map(n =>
    [n.namespace, covered(n.withSidecar, n.pods), some(n.withoutSidecar, n.pods - n.withSidecar)]));
}

function services({services, totalServices}) {
  if (services.length === 0) return empty('No exported endpoint lacks a sidecar');
  return partialTable(totalServices, ['Service', 'With a sidecar', 'Missing in'], services.map(s =>
    [serviceLink(s.service), covered(s.withSidecar, s.endpoints), some(s.clusters)]));
}

function clusters(page, all) {
  const rows = table(['Cluster', 'Region', 'With a sidecar'], all.map(c =>
    [c.cluster, regionName(page, c.region), covered(c.withSidecar, c.endpoints)]));
  return all.length > MAX_UNFOLDED ? h('details', h('summary', plural(all.length, 'cluster')), rows) : rows;
}
