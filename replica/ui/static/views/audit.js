// The region's audit log. The changes of people come first, because automatic ones are far more frequent.

import {h} from '../dom.js';
import {ago, card, empty, heading, loaded, table} from '../widgets.js';

const LIMIT = 50;

export default {
  topics: () => ({audit: {limit: LIMIT}}),
  render: page => [
    heading('Audit log', `The changes in ${page.overview.status.self.region}, the newest first`),
    loaded(page.topics.audit, audit => lists(page, audit)),
  ],
};

function lists(page, {byPeople, automatic}) {
  return [
    card({title: 'By people', id: 'by-people', hint: `The last ${LIMIT} changes of operators and of Kubernetes objects`},
      entries(page, byPeople)),
    card({title: 'Automatic', id: 'automatic', hint: `The last ${LIMIT} changes of replicas and machines`}, entries(page, automatic)),
  ];
}

function entries(page, all) {
  if (all.length === 0) return empty('No changes have been recorded');
  const short = id => id.replace(`spiffe://${page.overview.status.trustDomain}/`, '…/');
  return table(['When', 'Action', 'Subject', 'Actor', 'Detail'], all.map(e => [
    ago(e.time, page.now),
    h('strong.unbroken', e.action),
    h('span.name', short(e.subject)),
    h('span.soft.name', {title: `${e.actor}, from ${e.origin}`}, short(e.actor)),
    h('span.soft.clamped', {title: e.detail}, inWords(e.detail)),
  ]));
}

// inWords writes a detail that is JSON as names and values.
function inWords(detail) {
  const fields = (value, path) => {
    if (typeof value !== 'object' || value === null) return [`${path.join('.')}: ${value}`];
    return Object.entries(value).flatMap(([name, field]) => fields(field, [...path, name]));
  };
  try {
    return detail.startsWith('{') ? fields(JSON.parse(detail), []).join(' · ') : detail;
  } catch {
    return detail; // it was cut short
  }
}
