// Formats numbers, times and names for people.

const grouped = new Intl.NumberFormat('en-US');

export const count = n => grouped.format(n);
export const plural = (n, noun) => `${count(n)} ${noun}${Number(n) === 1 ? '' : 's'}`;
export const sum = (list, of) => list.reduce((total, item) => total + of(item), 0);
export const list = items => new Intl.ListFormat('en-GB').format(items);
export const shorten = (text, length) => text.length > length ? text.slice(0, length - 1) + '…' : text;

// sentence capitalizes the first word, unless it is a command or looks like a name.
export const sentence = text => text.replace(/^(?!federator|kubectl)[a-z](?=[a-z]*([ ,:]|$))/, first => first.toUpperCase());

// percent formats a fraction. It never rounds to 0% or 100%, which would hide a few errors.
export function percent(fraction) {
  const value = fraction * 100;
  if (value > 1e-9 && value < 0.1) return '<0.1%';
  if (value > 99.9 && value < 100 - 1e-9) return '>99.9%';
  return (value < 10 || value > 99 ? +value.toFixed(1) : Math.round(value)) + '%';
}

// shares returns a function that formats an item's fraction like percent, but so that the texts of all items add up.
// The largest remainders are rounded up. A scale of 1000 gives one decimal.
export function shares(items, fractionOf, scale = items.map(fractionOf).some(f => f > 1e-9 && f < 0.1) ? 1000 : 100) {
  const exact = item => fractionOf(item) * scale;
  const missing = Math.round(sum(items, exact)) - sum(items, item => Math.floor(exact(item)));
  const raised = items.toSorted((a, b) => exact(b) % 1 - exact(a) % 1).slice(0, missing);
  return item => Math.abs(fractionOf(item) - 0.5) > 0.499 ? percent(fractionOf(item))
    : (Math.floor(exact(item)) + raised.includes(item)) * 100 / scale + '%';
}

export function rate(perSecond) {
  if (perSecond >= 1e4) return count(Math.round(perSecond / 1e3)) + 'k';
  return perSecond >= 10 ? count(Math.round(perSecond)) : String(+perSecond.toFixed(perSecond < 0.1 ? 2 : 1));
}

export function latency(seconds) {
  if (!seconds) return '–';
  if (seconds >= 1) return +seconds.toFixed(2) + ' s';
  return +(seconds * 1e3).toFixed(seconds < 0.01 ? 1 : 0) + ' ms';
}

export function bytes(n) {
  const power = Math.min(4, Math.max(0, Math.floor(Math.log10(n) / 3)));
  return `${rate(n / 1000 ** power)} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`;
}

// seconds reads a duration such as "1.5s" or "1h30m".
const UNITS = {ms: 1e-3, s: 1, m: 60, h: 3600};
export const seconds = duration => sum([...(duration ?? '').matchAll(/(-?[\d.]+)(ms|s|m|h)/g)], ([, n, unit]) => n * UNITS[unit]);

export function span(total) {
  const s = Math.round(Math.abs(total));
  if (s >= 730 * 86400) return +(s / 86400 / 365).toFixed(1) + ' years';
  if (s >= 2 * 86400) return Math.round(s / 86400) + ' days';
  if (s >= 3600) return Math.floor(s / 3600) + ' h' + (s % 3600 >= 60 ? ` ${Math.floor(s % 3600 / 60)} min` : '');
  if (s >= 60) return Math.floor(s / 60) + ' min' + (s < 600 && s % 60 ? ` ${s % 60} s` : '');
  return s + ' s';
}

export const clock = time => new Date(time).toLocaleTimeString('en-GB');

// nameOf joins a service's name as JSON has it.
export const nameOf = service => `${service.namespace}/${service.name}`;

// callerName shortens a workload's SPIFFE ID to NAMESPACE/ACCOUNT.
export function callerName(id, trustDomain) {
  const parts = /^spiffe:\/\/([^/]+)\/ns\/([^/]+)\/sa\/([^/]+)$/.exec(id);
  return parts?.[1] === trustDomain ? `${parts[2]}/${parts[3]}` : id;
}

const quote = word => /^[\w./:,=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

// cli is the tag of a template that writes a command line. It quotes the values for a shell, and leaves out a flag
// whose value is empty or false. A flag without a value is written as --flag=${condition}. Always write the whole
// command in one template, so that TestEverySuggestedCommandParses can read it.
export function cli(parts, ...values) {
  let line = '';
  parts.forEach((part, i) => {
    const text = part.replace(/\s+/g, ' ');
    const value = values[i];
    if (i === values.length) line += text;
    else if (value === true) line += text.replace(/=$/, '');
    else if (value) line += text + quote(String(value));
    else line += text.replace(/ --[\w-]+[ =]$/, '');
  });
  return line;
}

// Protobuf's JSON has bytes in base64. The API uses them for embedded JSON.
export const decodeJSON = base64 => JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(base64), c => c.charCodeAt(0))));
export const encodeJSON = value => btoa(Array.from(new TextEncoder().encode(JSON.stringify(value)), b => String.fromCharCode(b)).join(''));
