// The one banner of a service's page: what is wrong with the service, and what may be missing from the page.

import {h} from '../dom.js';
import {count, sentence} from '../format.js';
import {problemTitle, stateOf} from '../health.js';
import {icon} from '../icons.js';
import {replicaCaveat} from '../shell.js';
import {reportCaveats} from '../signals.js';
import {serviceURL} from '../widgets.js';

// serviceBanner takes the health of an exported service. While the page is not live, the shell has the only banner.
export function serviceBanner(page, health) {
  if (page.connection.problem) return null;
  const reasons = health?.reasons ?? [];
  const warnings = caveats(page);
  if (reasons.length + warnings.length === 0) return null;
  const tone = reasons.length > 0 ? stateOf(page, health)[0] : 'warn';
  const caveat = ({title, text}) => h('li', h('strong', title + '.'), text && ' ' + text);
  return h('div.notice.banner', {id: 'reasons', class: tone}, icon(tone),
    h('div',
      reasons.length > 0 && h('ul',
        reasons.map(r => reason(page, r)),
        health.moreReasons > 0 && h('li', h('a', {href: '/problems'}, `and ${count(health.moreReasons)} more`))),
      warnings.length > 0 && h('ul.caveats', warnings.map(caveat))));
}

function reason(page, r) {
  const title = problemTitle(page, r.code);
  const subject = r.subject !== `service ${page.id}` && r.subject;
  const text = sentence(subject ? `${subject}: ${r.text}` : r.text);
  const elsewhere = r.service && r.service !== page.id;
  return h('li',
    title ? [h('strong', title + '.'), ` ${text}.`] : h('strong', text + '.'), ' ',
    elsewhere ? h('a', {href: serviceURL(r.service)}, 'Show that service') : r.code && h('a', {href: '/problems'}, 'What to do'));
}

function caveats(page) {
  const top = page.topics.top?.data;
  const errors = new Set(Object.values(page.topics).filter(topic => topic.error).map(topic => sentence(topic.error.message)));
  return [
    replicaCaveat(page.overview),
    ...top ? reportCaveats(top) : [],
    errors.size > 0 && {title: 'Parts of this page cannot be shown', text: [...errors].join('; ')},
  ].filter(Boolean);
}
