// Draws the rules of routes, of access policies, and the settings of other policies.

import {h} from '../dom.js';
import {sentence, shares, sum} from '../format.js';
import {SIGNAL_COLUMNS, rowCells} from '../signals.js';
import {note, serviceLink, status, table, tag} from '../widgets.js';

// ruleTable has figures if any of the rows of top, which are grouped by route, is that of a rule.
export function ruleTable(rules, rows = []) {
  const traffic = new Map(rows.map(row => [row.key.route, row]));
  const measured = rules.some(rule => traffic.has(rule.name));
  // The matches of one rule are counted together, so only the first has the figures.
  const figures = rule => rule.name && rules.find(r => r.name === rule.name) !== rule
    ? SIGNAL_COLUMNS.map((_, i) => i === 0 && h('span.soft', 'see above'))
    : rowCells(traffic.get(rule.name));
  return table(['Requests', 'Go to', ...measured ? SIGNAL_COLUMNS : []], rules.map(rule => {
    const total = sum(rule.backends, b => b.weight) || 1;
    const backend = b => h('div',
      h('strong', shares(rule.backends, o => o.weight / total)(b)), ' ', serviceLink(b.service), b.problem && h('div', status('bad', sentence(b.problem))));
    const origin = [rule.name || rule.source, rule.port && `port ${rule.port}`].filter(Boolean).join(' · ');
    return [
      [h('div', sentence(rule.conditions.join(', and ') || 'all requests')), h('div.soft', origin)],
      [rule.backends.map(backend), rule.effects.map(effect => h('div.soft', sentence(effect)))],
      ...measured ? figures(rule) : [],
    ];
  }), measured ? 'wrapping signals' : 'wrapping');
}

export function settingTable(settings) {
  const field = f => h('div', f.name && h('span.soft', f.name + ': '), f.value);
  return table(['Policy', 'Settings'], settings.map(s => [[h('div', s.name), h('div.soft', s.source)], s.fields.map(field)]), 'wrapping');
}

export function accessPolicy(policy) {
  const rules = policy.rules.map(r => [h('strong', sentence(r.action)), r.name || '–', callers(r), requests(r)]);
  return h('div.part',
    h('h3.row', policy.source,
      policy.dryRun && tag('dry run: denies nothing'),
      policy.status !== 'Accepted' && status('bad', policy.status)),
    rules.length > 0 && table(['Action', 'Rule', 'Callers', 'Requests'], rules),
    policy.defaultDeny && note('Requests that no rule allows are denied.'));
}

function callers(rule) {
  const except = rule.exceptCallers.length ? `, except ${rule.exceptCallers.join(', ')}` : '';
  return (rule.callers.join(', ') || 'Every caller') + except;
}

function requests({methods, paths, grpcMethods, ports}) {
  const parts = [methods.join(', '), paths.join(', '), grpcMethods.join(', '), ports.length > 0 && `on port ${ports.join(', ')}`];
  return parts.filter(Boolean).join(' ') || 'All';
}
