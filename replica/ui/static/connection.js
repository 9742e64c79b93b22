// Talks to "federator ui": one streaming request for the topics of the open view, and single calls.

const SILENCE_MS = 7000; // the server sends a heartbeat every two seconds
const RETRY_MS = 1000;
const STOPPED = {code: 'stopped', message: 'The command that serves this page does not answer. If you started it again, open the new URL that it printed.'};

// takeToken moves the token from the address bar to localStorage, which, unlike a cookie, belongs to
// one port. It reports whether there was one.
export function takeToken() {
  const token = /^#token=(\w+)$/.exec(location.hash)?.[1];
  if (!token) return false;
  localStorage.setItem('token', token);
  history.replaceState(null, '', location.pathname + location.search);
  return true;
}

function post(path, body, signal) {
  return fetch(path, {method: 'POST', headers: {Authorization: 'Bearer ' + localStorage.getItem('token')}, body, signal});
}

// call returns the result of a call, or throws an error with the agent's message.
export async function call(name, request) {
  const unsure = ' If this changes something, see whether it did before you repeat it.';
  const response = await post('/api/call/' + name, JSON.stringify(request)).catch(() => {
    throw new Error(STOPPED.message + unsure);
  });
  if (!response.ok) throw new Error(await response.text());
  const {data, error} = await response.json();
  if (error?.code === 'lost') throw new Error(`The agent did not answer (${error.message}).${unsure}`, {cause: 'lost'});
  if (error) throw new Error(error.message);
  return data;
}

export class Connection {
  session = {};
  topics = {}; // the latest {data, error, outdated} by name; data is kept while the agent is lost
  failure = null; // why the server does not answer
  updated = 0;
  #wanted = '';
  #abort = null;

  constructor(onChange) {
    this.onChange = onChange;
    document.addEventListener('visibilitychange', () => {
      this.#markOutdated();
      this.restart();
      onChange();
    });
  }

  // watch replaces the topics. With keep, the old data stays until the new data arrives.
  watch(wanted, keep) {
    const body = JSON.stringify(wanted);
    if (body === this.#wanted) return;
    const before = JSON.parse(this.#wanted || '{}');
    for (const name of Object.keys(this.topics)) {
      const same = JSON.stringify(before[name]) === JSON.stringify(wanted[name]);
      if (!wanted[name] || !(keep || same)) delete this.topics[name];
    }
    this.#wanted = body;
    this.restart();
  }

  // restart opens the stream again. A hidden tab has none, so it costs the agent nothing.
  restart() {
    this.#abort?.abort();
    if (document.hidden) return;
    this.#abort = new AbortController();
    this.#keepOpen(this.#abort.signal);
  }

  // problem returns the reason why the page is not live, if there is one.
  get problem() {
    return this.failure ?? this.topics.overview?.error ?? Object.values(this.topics).find(t => t.error?.code === 'lost')?.error;
  }

  // isComplete is true if each topic has data, or an error of its own.
  get isComplete() {
    return Object.keys(JSON.parse(this.#wanted)).map(name => this.topics[name]).every(t => t?.data || t?.error && t.error.code !== 'lost');
  }

  // resuming is true while any data is from before the tab was hidden or the stream was lost.
  get resuming() {
    return Object.values(this.topics).some(t => t.outdated);
  }

  #markOutdated() {
    for (const topic of Object.values(this.topics)) topic.outdated = true;
  }

  async #keepOpen(signal) {
    while (!signal.aborted) {
      const failure = await this.#read(signal).catch(() => STOPPED);
      if (signal.aborted) return;
      this.failure = failure;
      this.#markOutdated();
      this.onChange();
      if (failure.code === 'token') return;
      await new Promise(resolve => setTimeout(resolve, RETRY_MS));
    }
  }

  async #read(signal) {
    if (!localStorage.getItem('token')) return {code: 'token', message: 'The URL that "federator ui" or "federator dev" printed ends with a token. Open that URL.'};
    const silent = new AbortController();
    let watchdog = setTimeout(() => silent.abort(), SILENCE_MS);
    try {
      const response = await post('/api/watch', this.#wanted, AbortSignal.any([signal, silent.signal]));
      if (!response.ok) return {code: response.status === 401 ? 'token' : 'failed', message: await response.text()};
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let rest = ''; ;) {
        const {value, done} = await reader.read();
        if (done || signal.aborted) return STOPPED;
        clearTimeout(watchdog);
        watchdog = setTimeout(() => silent.abort(), SILENCE_MS);
        const lines = (rest + value).split('\n');
        rest = lines.pop();
        lines.forEach(line => this.#receive(JSON.parse(line)));
        this.onChange();
      }
    } finally {
      clearTimeout(watchdog);
    }
  }

  #receive({session, topic, data, error}) {
    if (session) this.session = session;
    if (!topic) return;
    this.topics[topic] = error?.code === 'lost' ? {data: this.topics[topic]?.data, error} : {data, error};
    if (topic !== 'overview') return;
    this.failure = null;
    if (data) this.updated = Date.now();
  }
}
