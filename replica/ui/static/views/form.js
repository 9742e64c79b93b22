// A form that is planned first and started afterwards. Editing it discards the plan, so what is
// started is always what was shown.

import {h} from '../dom.js';
import {attempt, card, changeButton, command, failure, readOnlyNote} from '../widgets.js';

// saveDraft keeps the values of a form, so that they outlast its view and a reload.
export const saveDraft = (name, values) => sessionStorage.setItem(name, JSON.stringify(values));

export class Form {
  plan = null;
  edits = 0;

  constructor(page, name, defaults) {
    this.update = page.update;
    this.name = name;
    this.values = {...defaults, ...JSON.parse(sessionStorage.getItem(name))};
  }

  #set(name, value) {
    if (value === this.values[name]) return;
    this.values[name] = value;
    saveDraft(this.name, this.values);
    this.edits++;
    this.plan = this.error = null;
    this.update();
  }

  text(label, name, props = {}) {
    return h('label.field', label, h('input', {name, autocomplete: 'off', spellcheck: 'false', maxlength: 256, ...props, value: this.values[name] ?? '',
      oninput: e => this.#set(name, e.target.value), onchange: e => this.#set(name, e.target.value.trim())}));
  }

  duration(label, name, props = {required: true}) {
    return this.text(label, name, {pattern: '0|(\\d{1,5}(\\.\\d+)?(ms|s|m|h)){1,4}', title: 'A duration such as 30s, 5m or 1h', ...props});
  }

  service(label, name, props) {
    return this.text(label, name, {pattern: '[^\\/]+\\/[^\\/]+', title: 'NAMESPACE/NAME', placeholder: 'namespace/name', ...props});
  }

  choice(label, name, options, props) {
    return h('label.field', label, h('select', {name, ...props, value: this.values[name], onchange: e => this.#set(name, e.target.value)},
      options.map(([value, text]) => h('option', {value}, text))));
  }

  // draw takes makePlan, which resolves to the plan, and showPlan, which draws it.
  draw(page, {title, hint, fields, makePlan, showPlan}) {
    const onsubmit = event => {
      event.preventDefault();
      attempt(page, this, async () => {
        const edits = this.edits;
        const plan = await makePlan();
        if (edits === this.edits) this.plan = plan;
      });
    };
    return card({title, hint, key: title, controls: h('a.button.quiet', {href: location.pathname}, 'Close')},
      h('form', {onsubmit}, h('div.fields', fields), h('button', {id: 'plan', class: !this.plan && 'primary'}, this.busy ? 'Working…' : 'Show the plan')),
      h('div', {'aria-live': 'polite'}, this.plan && h('div.plan.stack', showPlan(this.plan))), failure(this));
  }

  // startControls asks for confirmation, and then calls start, which resolves to the URL to show.
  startControls(page, {label, question, consequence, blocked, start, commandLine}) {
    const props = {id: 'start', class: 'primary', holder: this, ask: [question, consequence, label], disabled: blocked || this.busy};
    const button = changeButton(page, label, props, async () => page.go(await start()));
    return [command(commandLine), h('div.toolbar.start', button, readOnlyNote(page))];
  }
}
