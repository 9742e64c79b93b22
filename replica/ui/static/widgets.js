// The building blocks that views share. A tone is good, warn, bad, refused, unknown, busy, info or idle.

import {h, render} from './dom.js';
import {clock, count, sentence, span} from './format.js';
import {icon} from './icons.js';

export const status = (tone, text) => h('span.status', {class: tone}, icon(tone), h('span', text));
export const badge = (tone, text) => h('span.status.badge', {class: tone}, icon(tone), h('span', text));
export const tag = (text, symbol) => h('span.tag', symbol && icon(symbol), text);
export const note = (...content) => h('p.note', content);
export const empty = (title, ...help) => h('div.empty', h('strong', title), help);
export const serviceURL = name => '/services/' + name.split('/').map(encodeURIComponent).join('/');
export const serviceLink = name => h('a', {href: serviceURL(name)}, name);

export function heading(title, subtitle, ...extras) {
  return h('div.heading', h('div', h('h1', title), subtitle && h('p', subtitle)), h('div.controls', extras));
}

export function card({title, hint, controls, ...props}, ...content) {
  return h('section.card', props, h('header', h('div', h('h2', title), hint && h('p', hint)), controls && h('div.controls', controls)), content);
}

export function notice(tone, title, ...text) {
  return h('div.notice', {class: tone}, icon(tone), h('div', h('strong', title), text.length > 0 && h('p', text)));
}

export function tile(label, value, detail) {
  return h('div.tile', h('span.label', label), h('strong', value), h('span.detail', detail));
}

// scrolling wraps content that may be wider than the page. The keyboard can scroll it too.
export const scrolling = (label, ...content) => h('div.scroll', {role: 'group', tabindex: 0, 'aria-label': label}, content);

// table right-aligns the columns whose title starts with "#". On a phone each row becomes a block. A column can also be
// {title, sorted, onSort}, where sorted is a value of aria-sort.
export function table(columns, rows, className) {
  const written = columns.map(c => c.title ?? c);
  const titles = written.map(c => c.replace('#', ''));
  const align = i => written[i].startsWith('#') && 'number';
  const header = ({sorted, onSort}, i) => h('th', {scope: 'col', class: align(i), 'aria-sort': sorted},
    onSort ? h('button.sort', {onclick: onSort}, titles[i]) : titles[i]);
  const cell = (content, i) => h('td', {class: align(i), 'data-label': titles[i]}, h('div', [content]));
  return h('div.table', {class: className, role: 'group', tabindex: 0, 'aria-label': 'Table of ' + titles.join(', ')},
    h('table', h('thead', h('tr', columns.map(header))), h('tbody', rows.map(cells => h('tr', cells.map(cell))))));
}

// folded draws the first items, and folds the others away if there are several.
export function folded(items, shown, draw) {
  if (items.length <= shown + 1) return draw(items);
  return [draw(items.slice(0, shown)), h('details.more', h('summary', `${count(items.length - shown)} more`), draw(items.slice(shown)))];
}

export const firstOf = (shown, total) => total > shown && note(`The first ${count(shown)} of ${count(total)} are shown.`);
export const partialTable = (total, columns, rows, className) => [table(columns, rows, className), firstOf(rows.length, total)];
export const gapNotices = gaps => h('div',
  gaps.length > 0 && notice('warn', 'This view may be incomplete', gaps.slice(0, 3).map(gap => sentence(gap) + '. ')));

export function meter(fraction, className) {
  return h('span.meter', {class: className, 'aria-hidden': 'true'}, h('span', {'--part': Math.min(1, Math.max(0, fraction || 0))}));
}

export function facts(pairs) {
  return h('dl.facts', pairs.filter(pair => pair?.[1]).map(([name, value]) => h('div', h('dt', name), h('dd', [value]))));
}

// loaded draws the data of a topic, or says why there is none. Without a connection, the shell draws no incomplete view.
export function loaded(topic, draw) {
  if (topic?.data) return draw(topic.data);
  return topic?.error ? notice('warn', 'This cannot be shown', sentence(topic.error.message)) : h('div.empty.loading', 'Loading…');
}

export function ago(time, now) {
  const elapsed = (now - Date.parse(time)) / 1e3;
  return h('time', {datetime: time, title: `${new Date(time).toDateString()} ${clock(time)}`}, elapsed < 1 ? 'now' : span(elapsed) + ' ago');
}

// command shows a command line with a button that copies it.
export function command(text, destructive) {
  const copy = async ({currentTarget: button}) => {
    button.dataset.result = await navigator.clipboard.writeText(text).then(() => 'Copied', () => 'Cannot copy');
    setTimeout(() => delete button.dataset.result, 1500);
  };
  const label = `Copy${destructive ? ' the destructive command' : ''}: ${text}`;
  return h('div.command', {class: destructive && 'destructive'},
    destructive && status('warn', 'Destructive'),
    h('code', text),
    h('button.quiet', {type: 'button', onclick: copy, title: 'Copy', 'aria-label': label}, icon('copy')));
}

// select takes its options as [value, label] pairs.
export function select(label, name, value, options, onChange) {
  return h('label.inline', label, h('select', {name, value, onchange: e => onChange(e.target.value)},
    options.map(([option, text]) => h('option', {value: option}, text))));
}

export function checkbox(label, name, checked, onChange) {
  return h('label.inline', h('input', {type: 'checkbox', name, checked, onchange: e => onChange(e.target.checked)}), label);
}

// confirm asks in a modal dialog, and resolves to whether the user agreed. Cancel has the focus.
function confirm(title, text, action) {
  const dialog = document.body.appendChild(document.createElement('dialog'));
  dialog.setAttribute('aria-label', title);
  return new Promise(resolve => {
    const answer = agreed => () => {
      dialog.close();
      dialog.remove();
      resolve(agreed);
    };
    render(dialog, [h('h2', title), h('p', text), h('div.controls',
      h('button', {onclick: answer(false)}, 'Cancel'), h('button.primary', {id: 'confirm', onclick: answer(true)}, action))]);
    dialog.oncancel = answer(false);
    dialog.showModal();
  });
}

// attempt runs an action, and keeps its progress and its error in holder for the view to show.
export async function attempt(page, holder, action) {
  Object.assign(holder, {busy: true, error: null});
  page.update();
  await action().catch(error => holder.error = error.message);
  holder.busy = false;
  page.update();
}

export const failure = holder => h('div', {role: 'alert'}, holder.error && notice('bad', 'The request failed', sentence(holder.error)));

// changeButton runs an action, after a confirmation if ask has the arguments of confirm. The view shows holder's error.
export function changeButton(page, label, {holder = page.state, ask, disabled, ...props}, action) {
  const onclick = async () => (!ask || await confirm(...ask)) && attempt(page, holder, action);
  return h('button', {...props, disabled: Boolean(readOnlyReason(page) || disabled), onclick}, label + (ask ? '…' : ''));
}

export const readOnlyNote = page => readOnlyReason(page) && note(readOnlyReason(page));

// readOnlyReason says why the page cannot change anything, or returns nothing if it can.
function readOnlyReason(page) {
  if (!page.overview.mayOperate) return 'Your role can only view. Changes need the role operator.';
  if (!page.connection.session.allowChanges) return 'This page is read-only. To make changes, start it with federator ui --allow-changes.';
  return '';
}
