// Draws "federator resolve": the priorities of one client, and the reasons for them.

import {h} from '../dom.js';
import {cli, sentence, shares} from '../format.js';
import {regionColour} from '../health.js';
import {card, command, folded, meter, note, select, status} from '../widgets.js';

// Later priorities that get no traffic are folded away.
const MIN_PRIORITIES = 4;

export function resolutionCard(page, service) {
  const {from = '', port = ''} = page.query;
  const zones = service.endpoints.filter(e => e.zone).map(e => `${e.region}/${e.zone}`);
  const places = [...new Set([...page.regions.map(r => r.name), ...zones, from].filter(Boolean))].sort();
  const ports = service.summary.ports.filter(p => p.protocol === 'TCP').map(p => [String(p.number), `xDS, port ${p.number}`]);
  const controls = [
    select('Client in', 'from', from, [['', 'this replica’s zone'], ...places.map(p => [p, p])], value => page.setQuery({from: value})),
    select('using', 'port', port, [['', 'DNS'], ...ports], value => page.setQuery({port: value})),
  ];
  return card({title: 'Why they are sent there', id: 'resolution'}, h('div.toolbar.start', controls),
    service.resolution ? ladder(page, service.resolution) : status('warn', sentence(service.resolveError)),
    command(cli`federator resolve ${page.id} --from ${from} --port ${port}`));
}

function ladder(page, r) {
  const isRemarked = version => r.remarks.some(remark => remark.startsWith(version.service + ' gets '));
  const versions = (r.split?.versions ?? []).filter(v => !isRemarked(v));
  const shown = Math.max(MIN_PRIORITIES, r.priorities.findLastIndex(p => p.loadPercent > 0) + 1);
  const shareOf = shares(r.priorities.flatMap(p => p.localities), l => l.shareBp / 1e4);
  return h('div.stack',
    r.panic && status('bad', 'Panic mode: too few endpoints are healthy, so health is ignored'),
    r.drill && status('busy', 'Drill ' + r.drill),
    folded(r.priorities, shown, some => h('ol.ladder', some.map(p => priority(page, p, shareOf)))),
    r.omissions.length > 0 && folded(r.omissions, 5, some => h('ul.reasons', some.map(o => h('li', status('idle', sentence(o.reason)))))),
    versions.map(v => note(`${v.service} gets ${shares(r.split.versions, o => o.shareBp / 1e4)(v)}${v.reason ? ': ' + v.reason : ''}`)),
    r.remarks.map(remark => note(sentence(remark))));
}

function priority(page, p, shareOf) {
  const locality = l => h('div.locality', {class: regionColour(page, l.region)},
    h('span.region', l.region + (l.zone ? '/' + l.zone : '')),
    h('span.soft', l.reason),
    meter(l.shareBp / 1e4),
    h('strong.number', shareOf(l)));
  return h('li', {class: p.loadPercent === 0 && 'standby'},
    h('span.rank', p.priority),
    h('div',
      h('div.spread', h('strong', sentence(p.reason)), h('span.soft', `health ${p.healthPercent}%`)),
      folded(p.localities, 5, some => some.map(locality))));
}
