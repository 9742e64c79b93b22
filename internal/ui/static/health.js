// Says in words and tones how regions, services and endpoints are.

import {h} from './dom.js';
import {ago, empty, serviceLink, status} from './widgets.js';

const reaches = {
  reachable: ['good', 'Reachable'], silent: ['warn', 'Unreachable'], 'control-plane-lost': ['warn', 'Replicas lost'], out: ['bad', 'Out'],
};
const healths = {healthy: 'good', degraded: 'warn', unhealthy: 'bad'};

export const endpointStatus = health => status(healths[health] ?? 'idle', health);

export function healthyIn(overview, region) {
  return overview.status.clusters.filter(c => c.region === region.name).reduce((n, c) => n + (overview.healthyEndpoints[c.name] ?? 0), 0);
}

// regionState returns a tone and a word.
export function regionState(overview, region) {
  if (region.reach !== 'reachable') return reaches[region.reach] ?? ['idle', region.reach];
  if (region.evacuated) return ['warn', 'Evacuated'];
  if (overview.status.drills.some(d => d.state === 'running' && d.scope.split(/[/,]/)[0] === region.name)) return ['busy', 'In a drill'];
  const healthy = healthyIn(overview, region);
  if (region.endpoints > 0 && healthy === 0) return ['bad', 'Failing'];
  if (healthy < region.endpoints || region.replicasAlive < region.replicas) return ['warn', 'Degraded'];
  return ['good', 'Healthy'];
}

export function serviceState({healthy, endpoints}) {
  if (healthy === 0) return ['bad', endpoints ? 'Down' : 'No endpoints'];
  return healthy < endpoints ? ['warn', 'Degraded'] : ['good', 'Healthy'];
}

// regionColour returns the class that gives a region the same colour in every view.
export const regionColour = (page, name) => 'region-' + Math.max(0, page.regions.findIndex(r => r.name === name)) % 6;
export const regionName = (page, name) => h('span.region', {class: regionColour(page, name)}, name);

// changeList shows the newest changes. Those of regions are shown even if endpoints would crowd them out.
export function changeList(page, changes, limit) {
  if (changes.length === 0) return empty('No health changes', h('p', 'Nothing has changed since this replica started.'));
  const regional = changes.filter(c => !c.service).slice(0, Math.floor(limit / 2));
  const shown = new Set([...regional, ...changes]);
  const kept = [...shown].slice(0, limit);
  return h('ul.changes', changes.filter(c => kept.includes(c)).map(c => h('li',
    c.service ? endpointStatus(c.after) : status(reaches[c.after]?.[0] ?? 'idle', (reaches[c.after]?.[1] ?? c.after).toLowerCase()),
    c.service ? h('span', serviceLink(c.service), h('span.soft', ` ${c.address} in ${c.region}`)) : h('span', 'Region ', h('strong', c.region)),
    ago(c.time, page.now))));
}
