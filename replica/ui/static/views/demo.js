// The buttons of "federator dev". They work without an agent, so that a region can always be restored.

import {call} from '../connection.js';
import {h} from '../dom.js';
import {icon} from '../icons.js';
import {attempt, failure} from '../widgets.js';

export function demoControls(page) {
  const regions = page.topics.demo?.data?.regions.toSorted((a, b) => a.name.localeCompare(b.name));
  if (!regions?.length || page.connection.failure) return null;
  const state = page.state.demo ??= {};
  const change = request => () => attempt(page, state, () => call('demo', request));
  return h('section.demo', {'aria-label': 'Demo controls'},
    h('div', h('strong', 'Try a failure'), h('p', `Kill a region, or click 1, 2 or 3 to fail an endpoint of ${regions[0].endpoints[0].service}.`)),
    regions.map(({name, running, endpoints}) => h('div.group', {role: 'group', 'aria-label': name},
      h('button', {class: running ? 'danger' : 'primary', 'data-region': name, onclick: change({region: name, up: !running})}, `${running ? 'Kill' : 'Restore'} ${name}`),
      endpoints.map(({address, healthy}, i) => {
        const label = `${healthy ? 'Fail' : 'Recover'} endpoint ${address}`;
        return h('button.endpoint', {disabled: !running, title: label, 'aria-label': label, 'data-endpoint': `${name}-${i}`, onclick: change({endpoint: address, up: !healthy})},
          h('span', {class: healthy ? 'good' : 'bad'}, icon(healthy ? 'good' : 'bad')), i + 1);
      }))),
    state.error && failure(state));
}
