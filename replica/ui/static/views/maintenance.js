// The endpoints that operators have taken out of service.

import {h} from '../dom.js';
import {cli, plural, span} from '../format.js';
import {ago, card, command, empty, facts, firstOf, heading, loaded, serviceLink} from '../widgets.js';

export default {
  topics: () => ({maintenance: {}}),
  render: page => [
    heading('Maintenance', 'Endpoints that operators have taken out of service'),
    loaded(page.topics.maintenance, ({entries, total}) => [
      total === 0 && h('section.card', empty('Nothing is in maintenance', h('p', 'To take an endpoint or a machine out of service, run:'),
        command('federator maintenance start ENDPOINT --reason TEXT'))),
      entries.map(e => entry(page, e)),
      firstOf(entries.length, total),
    ]),
  ],
};

function entry(page, e) {
  const hint = `${plural(e.endpoints, 'endpoint')} out of service` + (e.cluster ? ` in ${e.cluster}` : '');
  const ends = e.until ? 'in ' + span(Math.max(0, Date.parse(e.until) - page.now) / 1e3) : 'when an operator ends it';
  return card({key: e.name, title: e.endpoint, hint},
    facts([
      ['Reason', e.reason],
      ['Services', e.services.length > 0 && h('span.row', e.services.map(serviceLink))],
      ['Started', e.since && ago(e.since, page.now)],
      ['By', e.actor],
      ['Ends', ends],
    ]),
    command(cli`federator maintenance stop ${e.endpoint} --service ${e.service} --cluster ${e.cluster}`));
}
