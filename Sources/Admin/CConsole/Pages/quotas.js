// Client quotas of users, client IDs and IP addresses.

import { get, post } from './api.js';
import { confirm, data, field, h, options } from './elements.js';
import { changeForm, listPage } from './lists.js';
import { bytesPerSecond, count } from './text.js';

const path = '/api/v1/quotas';
const entityParts = { user: 'user', clientId: 'client ID', ip: 'IP address' };
const capitalised = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const perSecond = (value) => `${count(value)}/s`;
const limits = [
    { key: 'producer_byte_rate', name: 'Produce', unit: 'bytes per second', format: bytesPerSecond },
    { key: 'consumer_byte_rate', name: 'Consume', unit: 'bytes per second', format: bytesPerSecond },
    { key: 'request_percentage', name: 'Request time', unit: '% of a thread', format: (value) => `${count(value)} %` },
    { key: 'controller_mutation_rate', name: 'Mutations', unit: 'partitions per second', format: perSecond },
    { key: 'connection_creation_rate', name: 'Connections', unit: 'per second', format: perSecond, isForIP: true },
];

function entityText(entity) {
    const text = Object.entries(entityParts).filter(([part]) => part in entity)
        .map(([part, name]) => entity[part] === null ? `default ${name}` : `${name} ${entity[part]}`).join(', ');
    return capitalised(text);
}

const isSameEntity = (one, other) => Object.keys(entityParts).every((part) => one[part] === other[part]);

export const quotasPage = (view) => listPage(view, {
    title: 'Quotas', path, sortedBy: 0, changesNeed: 'AlterConfigs',
    description: 'Rate limits for clients. The most specific quota applies, separately on each broker.',
    empty: 'There are no quotas: no client is throttled.',
    rows: (answer) => answer.quotas, name: (quota) => entityText(quota.entity),
    create: ['Create quota', createQuota],
    columns: [
        { name: 'Entity', order: (quota) => entityText(quota.entity), cell: (quota) => data(entityText(quota.entity)) },
        ...limits.map(({ key, name, format }) => ({
            name, isNumber: true, order: (quota) => quota.values[key],
            cell: (quota) => key in quota.values && format(quota.values[key]),
        })),
    ],
    actions: (quota) => [['Edit', () => editQuota(quota)], ['Delete', () => deleteQuota(quota)]],
});

// The options of `confirm` for setting limits. A value of null removes that limit.
function quotaChange(entity, values) {
    let changed = [];
    return {
        action: 'Save quota', done: 'The quota is saved.',
        preview: async () => {
            const old = (await get(path)).quotas.find((quota) => isSameEntity(quota.entity, entity))?.values ?? {};
            changed = limits.filter(({ key }) => key in values && values[key] !== (old[key] ?? null));
            return {
                obstacle: changed.length === 0 && 'No limit would change.',
                content: [h('p', data(entityText(entity), 'strong')), changed.map(({ key, format }) => {
                    const [from, to] = [old[key], values[key]].map((value) => value == null ? 'none' : format(value));
                    return h('p', h('code', key), ` changes from ${from} to ${to}.`);
                })],
            };
        },
        run: () => post(path, { entity, values: Object.fromEntries(changed.map(({ key }) => [key, values[key]])) }),
    };
}

const limitControls = (values) => limits.map(({ key, name, unit, isForIP = false }) => {
    const input = h('input', { type: 'number', min: 0, step: 'any', placeholder: 'none', value: values[key] });
    return { key, isForIP, input, label: field(`${name} (${unit})`, input) };
});
const valuesOf = (controls) =>
    Object.fromEntries(controls.map(({ key, input }) => [key, input.value === '' ? null : Number(input.value)]));

function createQuota() {
    const type = h('select', options([...Object.entries(entityParts), ['user clientId', 'user and client ID']]));
    const names = Object.entries(entityParts).map(([part, name]) => {
        const input = h('input', { placeholder: 'empty: the default for all' });
        return { part, input, label: field(capitalised(name), input) };
    });
    const controls = limitControls({});
    type.onchange = () => {
        for (const { part, label } of names) label.hidden = !type.value.split(' ').includes(part);
        for (const { isForIP, label } of controls) label.hidden = isForIP !== (type.value === 'ip');
    };
    type.onchange();
    const isShown = ({ label }) => !label.hidden;
    return changeForm('Create a quota', [
        field('Entity type', type), names.map(({ label }) => label), h('div.pair', controls.map(({ label }) => label)),
    ], () => quotaChange(
        Object.fromEntries(names.filter(isShown).map(({ part, input }) => [part, input.value || null])),
        // Empty fields must not remove limits that the entity has already.
        valuesOf(controls.filter(isShown).filter(({ input }) => input.value !== ''))));
}

function editQuota({ entity, values }) {
    const controls = limitControls(values).filter(({ isForIP }) => isForIP === ('ip' in entity));
    return changeForm('Edit a quota', [h('p', data(entityText(entity))), h('div.pair', controls.map(({ label }) => label))],
        () => quotaChange(entity, valuesOf(controls)));
}

const deleteQuota = ({ entity }) => confirm('Delete a quota?', {
    ...quotaChange(entity, Object.fromEntries(limits.map(({ key }) => [key, null]))),
    action: 'Delete quota', isDangerous: true, done: 'The quota is deleted.',
});
