// The certificate authorities, their rotations, and what expires next.

import {h} from '../dom.js';
import {seconds, sentence, span} from '../format.js';
import {ago, badge, card, command, facts, heading, loaded, note, notice, status, tag} from '../widgets.js';

const kinds = {root: 'Root CA', spare: 'Spare root', intermediate: 'CA of ', leaf: 'Replica ', jwt: 'JWT key of '};
const issuerLevels = {leaf: 'intermediate', intermediate: 'root'};
const phases = ['prepared', 'published', 'active', 'old'];

export default {
  topics: () => ({ca: {}}),
  render: page => loaded(page.topics.ca, ca => [
    heading('Identity', `Trust domain ${ca.trustDomain}. The authority region is ${ca.authorityRegion}.`),
    ca.paused && notice('warn', 'Rotations are paused', `To continue, run federator ca resume in ${ca.authorityRegion}.`),
    h('div.columns',
      card({title: 'Certificate authorities', hint: 'An indented key is signed by its parent'}, tree(page, ca.keys, ca.keys.filter(k => !ca.keys.some(issuer => issued(issuer, k))))),
      h('div.stack.loose', rotation(page, ca), expiries(page, ca), lifetimes(ca))),
  ]),
};

const keyName = key => (kinds[key.level] ?? key.level + ' ') + key.of;
const left = (page, time) => (Date.parse(time) - page.now) / 1e3;

// issued also compares the levels, so that keys cannot form a cycle.
const issued = (issuer, key) => key.issuer === issuer.id && issuer.level === issuerLevels[key.level];

function tree(page, all, keys) {
  return h('ul.tree', keys.map(key => {
    const children = all.filter(child => issued(key, child));
    const times = [
      key.notAfter && (left(page, key.notAfter) > 0 ? `expires in ${span(left(page, key.notAfter))}` : 'expired'),
      key.replaceAt && `replaced in ${span(Math.max(0, left(page, key.replaceAt)))}`, key.upstream && `certified by ${key.upstream}`,
    ];
    const phase = key.level === 'spare' && key.phase === 'active' ? 'ready' : key.phase;
    return h('li',
      h('div.key', h('div', h('strong', keyName(key)), ' ', h('code.soft', key.id.slice(0, 12)), h('div.soft', sentence(times.filter(Boolean).join(' · '))), key.upstreamWarning && status('warn', key.upstreamWarning)),
        badge({active: 'good', tainted: 'bad', old: 'idle'}[key.phase] ?? 'busy', phase)),
      children.length > 0 && tree(page, all, children));
  }));
}

function rotation(page, {keys, progress, notes}) {
  const moving = keys.filter(key => key.phase !== 'active');
  const waits = [...progress?.waits ?? [], ...progress?.affected ?? []];
  const position = key => h('span.row', phases.includes(key.phase) ? phases.map(phase => phase === key.phase ? badge('busy', phase) : tag(phase)) : badge('bad', key.phase));
  return card({title: 'Rotation', id: 'rotation', hint: progress?.time ? ['The authority region reported ', ago(progress.time, page.now)] : 'The authority region has not reported yet'},
    h('div.stack',
      moving.length + waits.length === 0 && status('good', 'No rotation is in progress'),
      moving.map(key => h('div', h('h3', keyName(key), ' ', h('code.soft', key.id.slice(0, 12))), position(key))),
      waits.length > 0 && [h('h3', 'Waiting for'), h('ul.reasons', waits.map(wait => h('li', status('busy', sentence(wait.text)))))],
      notes.map(text => note(sentence(text))),
      command('federator ca status')));
}

function expiries(page, {keys}) {
  const ends = keys.flatMap(key => [
    key.notAfter && {name: keyName(key), time: key.notAfter, replaced: key.replaceAt || key.phase !== 'active' || key.level === 'leaf'},
    key.upstreamNotAfter && {name: `Certificate from ${key.upstream}`, time: key.upstreamNotAfter},
  ]).filter(Boolean).sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  return card({title: 'Expires next'}, h('ul.list', ends.slice(0, 5).map(({name, time, replaced}) => {
    const remaining = left(page, time);
    const text = remaining > 0 ? 'in ' + span(remaining) : 'expired';
    return h('li.spread', name, remaining <= 0 ? status('bad', text) : !replaced && remaining < 86400 ? status('warn', text) : h('strong', text));
  })));
}

function lifetimes({settings = {}}) {
  const of = duration => duration && span(seconds(duration));
  return card({title: 'Lifetimes'},
    facts([['Root', of(settings.root)], ['Region’s CA', of(settings.intermediate)], ['Replaced every', of(settings.every)], ['Replica', of(settings.leaf)], ['Workload, by default', of(settings.workload)]]),
    settings.blocked?.length > 0 && note('No scheduled rotations during: ', settings.blocked.join('; ')));
}
