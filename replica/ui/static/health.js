// Shows the health that the replica has computed. The page derives none of its own.

import {h} from './dom.js';
import {count, sentence} from './format.js';
import {ago, empty, serviceLink, serviceURL, status} from './widgets.js';

const levels = {
  healthy: ['good', 'Healthy'],
  degraded: ['warn', 'Degraded'],
  unhealthy: ['bad', 'Unhealthy'],
  unknown: ['unknown', 'Unknown'],
};
const reaches = {
  reachable: ['good', 'Reachable'],
  silent: ['warn', 'Unreachable'],
  'control-plane-lost': ['warn', 'Replicas lost'],
  out: ['bad', 'Out'],
};
const REGION_COLOURS = 6;

// stateOf returns a tone and a word. Health that is missing is unknown. So is good news from a
// replica that says that it is out of date.
export function stateOf(page, health) {
  if (health?.level === 'healthy' && page.overview.stale) return levels.unknown;
  return levels[health?.level] ?? levels.unknown;
}

// problemTitle says what is wrong. It is undefined for the code of a newer release, and for a reason without a code.
export const problemTitle = (page, code) => page.connection.session.problemTitles?.[code];

export const endpointStatus = health => status(levels[health]?.[0] ?? 'idle', health);

// regionState returns the tone of a region's health, and the most specific word for it.
export function regionState(page, name) {
  const [tone, word] = stateOf(page, page.overview.regionHealth[name]);
  const region = page.regions.find(r => r.name === name);
  if (region && region.reach !== 'reachable') return [tone, reaches[region.reach]?.[1] ?? word];
  if (tone !== 'good') return [tone, word];
  // These are done on purpose, and do not change its health.
  if (region?.evacuated) return ['busy', 'Evacuated'];
  const drilled = page.overview.status.drills.some(d => d.state === 'running' && d.scope.split(/[/,]/)[0] === name);
  return drilled ? ['busy', 'In a drill'] : [tone, word];
}

// firstReason says in a line why something is not healthy. It leaves out the words of the subject that only name that thing.
export function firstReason(health, name) {
  const reason = health?.reasons[0];
  if (!reason) return null;
  const subject = reason.subject.replace(`service ${name}`, '').replace(` for ${name}`, '').trim();
  const text = sentence(subject && subject !== name ? `${subject}: ${reason.text}` : reason.text);
  return h('p.soft.clamped.reason', {title: text}, text);
}

// reasonList says why something is not healthy, with links to the services and the problems.
export function reasonList(page, health) {
  if (!health?.reasons.length && !health?.moreReasons) return null;
  const link = r => {
    if (r.service && r.service !== page.id) return h('a', {href: serviceURL(r.service)}, 'Service');
    return r.code && h('a', {href: '/problems'}, 'Problem');
  };
  const describe = r => {
    const title = problemTitle(page, r.code);
    if (title) return [h('strong', title + '.'), ' ', sentence(r.subject ? `${r.subject}: ${r.text}` : r.text)];
    return r.subject ? [h('strong', r.subject), ': ', r.text] : sentence(r.text);
  };
  return h('ul.causes',
    health.reasons.map(r => h('li',
      status(...stateOf(page, r)),
      h('span', describe(r)),
      link(r))),
    health.moreReasons > 0 && h('li', h('span'), h('a', {href: '/problems'}, `and ${count(health.moreReasons)} more`)));
}

// regionColour returns the class that gives a region the same colour in every view. Colours that repeat would mislead.
export function regionColour(page, name) {
  if (page.regions.length > REGION_COLOURS) return 'region-' + (REGION_COLOURS - 1);
  return 'region-' + Math.max(0, page.regions.findIndex(r => r.name === name));
}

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
