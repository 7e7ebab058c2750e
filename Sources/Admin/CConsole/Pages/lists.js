// What the administration pages share: a list with a filter, and forms whose effect is confirmed.

import { button, confirm, dialog, h, show, table } from './elements.js';

/* A page with one table, which is reloaded every few seconds and after each action.
   path: the route; rows(answer), notes(answer): what to show of its response; text(row): what the filter searches;
   create: [label, run()], disabled unless canCreate(answer); actions(row): [[label, run()]]; name(row): for their labels;
   changesNeed: the operation on the cluster that create and actions need; prepare(answer): completes a response. */
export function listPage(view, list) {
    const state = { column: list.sortedBy, descending: false };
    const search = h('input', { type: 'search', placeholder: 'Filter', 'aria-label': 'Filter', oninput: draw });
    const actionButton = ([label, run], properties) =>
        button(label, async () => { if (await run()) refresh(); }, properties);
    const mayChange = !list.changesNeed || view.may(list.changesNeed);
    const create = mayChange && list.create && actionButton(list.create, { class: 'primary' });
    const content = h('section');
    const columns = !list.actions || !mayChange ? list.columns : [...list.columns, {
        name: 'Actions', className: 'row-actions',
        cell: (row) => list.actions(row).map((action) =>
            actionButton(action, { 'aria-label': `${action[0]}: ${list.name(row)}` })),
    }];
    let answer = null;
    view.element.append(
        h('div', h('div.title', h('h1', list.title), h('div.actions', create)), h('p.quiet', list.description)),
        h('div.bar', h('label.filter', search)), content);

    function draw() {
        if (!answer) return;
        const rows = list.rows(answer);
        const found = rows.filter((row) =>
            (list.text ?? list.name)(row).toLowerCase().includes(search.value.toLowerCase()));
        if (create && list.canCreate) create.disabled = !list.canCreate(answer);
        show(content, h('ul.notes', list.notes?.(answer)), table(columns, found, {
            label: list.title, state, changed: draw, empty: rows.length ? 'Nothing matches the filter.' : list.empty,
        }));
    }

    const refresh = view.every(5, async () => {
        answer = await view.get(list.path);
        await list.prepare?.(answer);
        draw();
    });
}

// A form that leads to a preview. `change()` returns the options of `confirm`. Resolves with true once it is made.
export const changeForm = (title, fields, change) => dialog(title, (close) => h('form.fields', {
    onsubmit: async (event) => {
        event.preventDefault();
        if (await confirm(`${title}?`, change())) close(true);
    },
}, fields, h('div.actions', button('Cancel', () => close()), h('button.primary', 'Preview'))));
