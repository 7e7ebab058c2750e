// Share groups: their records by state, what holds them up, and their members.

import { api, call, get } from './api.js';
import { confirm, data, figures, h, link, note, omissions, show, table } from './elements.js';
import { stateTag } from './groups.js';
import { recordPath, topicPath } from './overview.js';
import { permissionsOn } from './permissions.js';
import { settingsTable } from './settings.js';
import { count, duration, plural } from './text.js';

export const queuePath = (group) => `#/queues/${encodeURIComponent(group)}`;

const age = (records) => records?.oldestAgeMs === 0 ? 'none' : duration(records?.oldestAgeMs);
const countColumn = (name, key, isMinor) => ({
    name, isMinor, isNumber: true, order: (row) => row.records?.[key], cell: (row) => count(row.records?.[key]),
});
const recordColumns = [
    countColumn('Waiting', 'waiting'), countColumn('In flight', 'inFlight', true),
    countColumn('Delayed', 'delayed', true), countColumn('Dead', 'dead'),
    { name: 'Oldest', isNumber: true, order: (row) => row.records?.oldestAgeMs, cell: (row) => age(row.records) },
];
const incomplete = () => note('warning', 'Some partitions have not responded. Their records are not counted.');

export function queuesPage(view) {
    const state = { column: 0, descending: false };
    const content = h('section');
    let answer = null;
    view.element.append(h('div.title', h('h1', 'Queues')), content);

    function draw() {
        show(content,
            h('ul.notes', omissions('Queues', answer),
                answer.queues.some((queue) => !queue.isComplete) && incomplete()),
            table([
                { name: 'Share group', order: (queue) => queue.groupId,
                    cell: (queue) => link(queuePath(queue.groupId), queue.groupId) },
                { name: 'State', className: 'badge', cell: (queue) => stateTag(queue.state) },
                ...recordColumns,
            ], answer.queues, {
                label: 'Queues', state, changed: draw,
                empty: 'There are no queues yet. dmq queue create makes one, and so does a share consumer.',
            }));
    }
    view.every(10, async () => {
        answer = await view.get('/api/v1/queues');
        draw();
    });
}

export function queuePage(view) {
    const [name] = view.parts;
    view.title(name);
    const content = h('section');
    const settings = h('section');
    const redriveButton = h('button', { type: 'button', hidden: true, onclick: () => redrive(name) }, 'Redrive');
    view.element.append(h('div', h('p.crumbs', h('a', { href: '#/queues' }, 'Queues')),
        h('div.title', h('h1', data(name)), h('div.actions', redriveButton,
            view.may('Delete', 'group')
                && h('button.danger', { type: 'button', onclick: () => remove(name) }, 'Delete group')))),
    content, settings);
    view.every(5, async () => {
        const queue = await view.get(api`/api/v1/queues/${name}`);
        const { records } = queue;
        const letters = queue.settings?.['errors.deadletterqueue.topic.name'];
        redriveButton.disabled = !letters;
        redriveButton.hidden = !queue.settings || !await mayRedrive(view, name, letters);
        if (queue.settings && !settings.hasChildNodes()) {
            settings.append(h('h2', 'Settings'));
            settingsTable(view, settings, api`/api/v1/queues/${name}/settings`,
                { canChange: view.may('AlterConfigs', 'group') });
        }
        show(content,
            figures([
                ['Waiting', count(records.waiting), 'for a member'],
                ['In flight', count(records.inFlight), 'not acknowledged yet'],
                ['Delayed', count(records.delayed), 'for a time or a retry'],
                ['Dead', count(records.dead),
                    letters ? ['see ', link(topicPath(letters), letters)] : 'rejected or out of attempts'],
                ['Oldest', age(records), 'unfinished record'],
            ]),
            h('ul.notes', obstacles(queue)),
            h('h2', 'Partitions'), partitionTable(queue.partitions),
            h('h2', 'Members'), memberTable(queue.members));
    });
}

// A redrive reads the dead letters, commits its progress in a group of its own, and writes the records again.
async function mayRedrive(view, name, letters) {
    const [onGroup, onLetters] = await Promise.all([`${name}.redrive`, letters].map((one) => permissionsOn(one, view.signal)));
    return view.may('Write', 'someTopic') && onGroup('Read', 'group') && (!letters || onLetters('Read', 'topic'));
}

function obstacles({ isComplete, records, partitions, problem }) {
    const [worst] = partitions.filter((place) => place.blockingKey !== null)
        .sort((one, other) => other.records.blocked - one.records.blocked);
    return [
        !isComplete && incomplete(),
        records.archiving > 0 && note('warning', `${plural(records.archiving, 'dead letter')} not written yet.`),
        problem && note('warning', data(problem)),
        records.expired > 0 && note('warning',
            `Retention or trimming has deleted ${plural(records.expired, 'unfinished record')}.`),
        records.blocked > 0 && note('advice',
            `${plural(records.blocked, 'record waits', 'records wait')} for an earlier one with the same key.`,
            worst && ['The most frequent key is ', data(worst.blockingKey), '.']),
    ];
}

const partitionTable = (partitions) => table([
    { name: 'Partition', cell: (place) => [link(topicPath(place.topic), place.topic), ` / ${place.partition}`] },
    { name: 'Start offset', isNumber: true, cell: (place) => place.startOffset === null ? 'none'
        : h('a', { href: recordPath(place.topic, place.partition, place.startOffset),
            title: 'Show the oldest unfinished record' }, count(place.startOffset)) },
    ...recordColumns,
], partitions, { label: 'Partitions', empty: 'The group has not read any topic.' });

const memberTable = (members) => table([
    { name: 'Client ID', cell: (member) => [data(member.clientId), h('small', data(member.memberId))] },
    { name: 'Host', cell: (member) => data(member.host.replace(/^\//, '')) },
    { name: 'Partitions', isNumber: true, cell: (member) => count(member.partitions.length) },
], members, { label: 'Members', empty: 'No share consumer is running. Workers that use REST are not listed.' });

function redrive(name) {
    const path = api`/api/v1/queues/${name}/redrive`;
    // Jobs that fail again become new letters, so only as many are sent as the preview has found.
    let left = 0;
    confirm('Send dead letters back', {
        action: 'Send back',
        preview: async () => {
            const { sent, skipped, hasMore } = await call('POST', `${path}?preview=true&limit=100000`);
            left = sent + skipped.length;
            return {
                obstacle: left === 0 ? 'There are no dead letters that were not sent back before.' : null,
                content: [
                    h('p', `Sends ${plural(sent, 'dead letter')} back as new records, which all readers of the topic get.`,
                        hasMore && ' Further letters wait for the next redrive.'),
                    skipped.length > 0 && h('p', `Skips ${count(skipped.length)}. For example, `, data(skipped[0]), '.'),
                ],
            };
        },
        run: async () => {
            const total = { sent: 0, skipped: 0 };
            while (left > 0) {
                const { sent, skipped, hasMore } = await call('POST', `${path}?limit=${left}`);
                total.sent += sent;
                total.skipped += skipped.length;
                left = hasMore ? left - sent - skipped.length : 0;
            }
            return total;
        },
        done: ({ sent, skipped }) => `${plural(sent, 'dead letter')} sent back, ${count(skipped)} skipped.`,
    });
}

function remove(name) {
    confirm('Delete a share group', {
        action: 'Delete group', isDangerous: true,
        preview: async () => {
            const { members, records } = await get(api`/api/v1/queues/${name}`);
            const unfinished = records.waiting + records.inFlight + records.delayed + records.archiving;
            return {
                obstacle: members.length > 0
                    ? `The group has ${plural(members.length, 'member')}. Stop the consumers first.` : null,
                content: h('p', 'Deletes ', h('strong', data(name)),
                    `, which has ${plural(unfinished, 'unfinished record')}. The topics keep their records. `
                    + 'Consumers that start later begin where share.auto.offset.reset says.'),
            };
        },
        run: () => call('DELETE', api`/api/v1/groups/${name}`),
        done: () => {
            location.hash = '#/queues';
            return `${name} is deleted.`;
        },
    });
}
