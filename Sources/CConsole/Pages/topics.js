// Topics: their sizes, rates and settings, and what retention deletes next.

import { api, post, call } from './api.js';
import { recordPath, topicPath } from './overview.js';
import { confirm, data, dialog, field, figures, h, link, refusal, show, table, tag, time } from './elements.js';
import { recordsTab } from './records.js';
import { settingsTable } from './settings.js';
import { bytes, count, duration, perSecond, plural, rate } from './text.js';

// More topics are not measured all at once: only those on the page are.
const measuredAtOnce = 500;
const rowsOfPage = 100;

// When retention deletes something next: by time, or by size.
function deletion(next) {
    if (!next) return 'none';
    if (next.time == null) return `after ${bytes(next.remainingBytes)} more`;
    return next.time <= Date.now() ? 'now' : time(next.time, true);
}

export function topicsPage(view) {
    const state = { column: 0, descending: false };
    const list = h('section');
    let [topics, usage, old, first] = [[], new Map(), new Map(), 0];
    const search = h('input', { type: 'search', placeholder: 'Filter by name', 'aria-label': 'Filter by name' });
    const internal = h('input', { type: 'checkbox' });
    search.oninput = internal.onchange = () => { first = 0; measure(); };
    view.element.append(
        h('div.title', h('h1', 'Topics'), h('div.actions',
            h('button.primary', { type: 'button', onclick: createTopic }, 'Create topic'))),
        h('div.bar', h('label.wide', search), h('label', h('span', internal, ' Internal topics'))), list);

    const shown = () => topics.filter((topic) => (internal.checked || !topic.isInternal)
        && topic.topicName.toLowerCase().includes(search.value.toLowerCase()));
    const isSmall = () => topics.length <= measuredAtOnce;
    const page = () => isSmall() ? shown() : shown().slice(first, first + rowsOfPage);

    function draw() {
        const of = (topic) => usage.get(topic.topicName);
        const written = (topic) => of(topic) && rate(old.get(topic.topicName), of(topic), 'writtenCount');
        const measured = (value) => isSmall() ? value : undefined;
        const found = shown();
        show(list, table([
            { name: 'Topic', order: (topic) => topic.topicName, cell: (topic) => [
                link(topicPath(topic.topicName), topic.topicName), topic.isInternal && [' ', tag('internal')]] },
            { name: 'Partitions', isNumber: true, order: (topic) => topic.numPartitions,
                cell: (topic) => [count(topic.numPartitions),
                    topic.replicationFactor > 1 && h('small', `${topic.replicationFactor} replicas`)] },
            { name: 'Records', isNumber: true, order: measured((topic) => of(topic)?.recordCount),
                cell: (topic) => count(of(topic)?.recordCount) },
            { name: 'Size', isNumber: true, order: measured((topic) => of(topic)?.sizeBytes),
                cell: (topic) => bytes(of(topic)?.sizeBytes) },
            { name: 'Records/s', isNumber: true, order: measured(written),
                cell: (topic) => perSecond(written(topic)) },
            { name: 'Next deletion', order: measured((topic) => -(of(topic)?.nextDeletion?.time ?? Infinity)),
                cell: (topic) => of(topic) ? deletionOf(topic, of(topic).nextDeletion) : '–' },
        ], page(), {
            label: 'Topics', state, changed: draw,
            empty: topics.length ? 'No topic has this in its name.' : 'There are no topics yet. Create one, or '
                + 'write a record: echo hello | dmq produce greetings',
        }), !isSmall() && found.length > rowsOfPage && h('div.bar',
            h('span.quiet', `${count(first + 1)} to ${count(Math.min(first + rowsOfPage, found.length))} of `
                + plural(found.length, 'topic')),
            h('button', { type: 'button', disabled: first === 0, onclick: () => turn(-1) }, 'Previous'),
            h('button', { type: 'button', disabled: first + rowsOfPage >= found.length, onclick: () => turn(1) },
                'Next')));
    }

    function turn(direction) {
        first += direction * rowsOfPage;
        measure();
    }

    async function measure() {
        draw();
        const names = page().map((topic) => topic.topicName);
        if (names.length === 0) return;
        const answer = await view.get('/api/v1/storage/usage'
            + (isSmall() ? '' : `?topics=${encodeURIComponent(names.join(','))}`));
        old = usage;
        const timestamp = Date.now();
        usage = new Map(answer.topics.map((topic) => [topic.topicName, { ...topic, timestamp }]));
        draw();
    }

    view.every(5, async () => {
        topics = (await view.get('/api/v1/metadata/topics')).topics;
        await measure();
    });
}

const deletionOf = (topic, next) => next
    ? [deletion(next), h('small', `${bytes(next.sizeBytes)} of partition ${next.partition}`)] : 'none';

function createTopic() {
    dialog('Create a topic', (close) => {
        const name = h('input', { required: true, maxlength: 249, pattern: '[a-zA-Z0-9._\\-]+',
            title: 'letters, digits, dots, hyphens and underscores' });
        const partitions = h('input', { type: 'number', min: 1, placeholder: 'default of the cluster' });
        const replicas = h('input', { type: 'number', min: 1, placeholder: 'default of the cluster' });
        const retention = h('input', { placeholder: '7d, 12h, -1 for ever' });
        const [effect, failure] = [h('p.quiet'), h('div')];
        const counted = (input, word) => input.value
            ? plural(Number(input.value), word) : `the default number of ${word}s`;
        name.oninput = partitions.oninput = replicas.oninput = retention.oninput = () => show(effect,
            'Creates ', data(name.value || 'a topic'), ` with ${counted(partitions, 'partition')} and `
            + `${counted(replicas, 'replica')}. Records are kept for `,
            data(retention.value === '-1' ? 'ever' : retention.value || 'the default time'), '.');
        name.oninput();
        const submit = async (event) => {
            event.preventDefault();
            const number = (input) => input.value ? Number(input.value) : undefined;
            try {
                await post('/api/v1/metadata/topics', {
                    topicName: name.value, numPartitions: number(partitions),
                    replicationFactor: number(replicas),
                    config: retention.value ? { 'retention.ms': retention.value } : undefined,
                });
                close();
                location.hash = topicPath(name.value);
            } catch (error) {
                show(failure, refusal(error));
            }
        };
        return h('form.fields', { onsubmit: submit },
            field('Name', name), field('Partitions', partitions), field('Replicas', replicas),
            field('Keep records for', retention), effect, failure,
            h('div.actions', h('button', { type: 'button', onclick: () => close() }, 'Cancel'),
                h('button.primary', 'Create')));
    });
}

// MARK: One topic

const tabs = [['', 'Partitions'], ['records', 'Records'], ['settings', 'Settings']];

export function topicPage(view) {
    const [name, tab = ''] = view.parts;
    view.title(name);
    const content = h('section');
    view.element.append(
        h('div', h('p.crumbs', h('a', { href: '#/topics' }, 'Topics')),
            h('div.title', h('h1', data(name)), h('div.actions',
                h('button.danger', { type: 'button', onclick: () => remove(name) }, 'Delete topic')))),
        h('nav.tabs', { 'aria-label': 'Parts of the topic' }, tabs.map(([path, title]) =>
            h('a', { href: topicPath(name, path), 'aria-current': path === tab && 'page' }, title))), content);
    if (tab === 'records') return recordsTab(view, content, name);
    if (tab === 'settings') {
        return settingsTable(view, content, api`/api/v1/metadata/topics/${name}/settings`, {
            canChange: true, effect: (changes) => effectOnRetention(name, changes),
        });
    }
    partitionsTab(view, content, name);
}

function partitionsTab(view, content, name) {
    let last = null;
    view.every(5, async () => {
        const [topic, usage] = await Promise.all([
            view.get(api`/api/v1/metadata/topics/${name}`), view.get(api`/api/v1/storage/usage/${name}`)]);
        const partitions = usage.partitions.map((partition, index) => ({ ...topic.partitions[index], ...partition }));
        const sum = (key) => partitions.reduce((total, partition) => total + (partition[key] ?? 0), 0);
        const now = { timestamp: Date.now(), written: sum('logEndOffset') };
        const next = partitions.map((partition) => partition.nextDeletion).filter(Boolean)
            .sort((one, other) => (one.time ?? Infinity) - (other.time ?? Infinity))[0];
        show(content,
            figures([
                ['Size', bytes(sum('sizeBytes')), 'one replica of each partition'],
                ['Records', count(sum('logEndOffset') - sum('logStartOffset'))],
                ['Records/s', perSecond(rate(last, now, 'written'))],
                ['Next deletion', deletion(next), next && `${count(next.lastOffset - next.firstOffset + 1)} `
                    + `records, ${bytes(next.sizeBytes)}`],
            ]),
            nextDeletion(name, next),
            table([
                { name: 'Partition', cell: (partition) => h('a', {
                    href: recordPath(name, partition.partition, partition.logStartOffset ?? 0) },
                partition.partition) },
                { name: 'Leader', cell: (partition) => partition.leader < 0 ? tag('none', 'error')
                    : h('a', { href: api`#/brokers/${partition.leader}` }, `broker ${partition.leader}`) },
                { name: 'Replicas on', cell: (partition) => partition.replicas.map((id, index) => [
                    index > 0 ? ', ' : 'broker ', partition.isr.includes(id) ? id : tag(`${id} not in sync`, 'warning')]) },
                { name: 'Offsets', isNumber: true, cell: (partition) => partition.logEndOffset == null ? '–'
                    : partition.logEndOffset === partition.logStartOffset ? 'empty'
                        : `${count(partition.logStartOffset)} to ${count(partition.logEndOffset - 1)}` },
                { name: 'Size', isNumber: true, cell: (partition) => bytes(partition.sizeBytes) },
                { name: 'Next deletion', cell: (partition) => partition.nextDeletion
                    ? [deletion(partition.nextDeletion), h('small', 'up to offset '
                        + count(partition.nextDeletion.lastOffset))] : 'none' },
            ], partitions, { label: 'Partitions' }));
        last = now;
    });
}

function nextDeletion(name, next) {
    if (!next) {
        return h('p.quiet', 'Retention deletes nothing: ', h('code', 'cleanup.policy'), ' is compact, ',
            'no limit is set, or there are no records. ',
            h('a', { href: topicPath(name, 'settings') }, 'See the settings'), '.');
    }
    return h('p.quiet',
        'Retention deletes whole segments. Next are ',
        h('a', { href: recordPath(name, next.partition, next.firstOffset) },
            `offsets ${count(next.firstOffset)} to ${count(next.lastOffset)} of partition ${next.partition}`),
        next.time != null && [', when their youngest record is old enough: ', time(next.time)],
        next.remainingBytes != null && [next.time != null ? ', or ' : ', ',
            `once ${bytes(next.remainingBytes)} more are written`], '.');
}

// What a new retention time or size deletes at once.
async function effectOnRetention(name, changes) {
    const change = changes.find((one) => one.name === 'retention.ms' || one.name === 'retention.bytes');
    if (!change) return null;
    if (change.to == null) return 'If the default is lower, records above it are deleted within minutes.';
    const [limit, isTime] = [Number(change.to), change.name === 'retention.ms'];
    if (!(limit >= 0)) return null;
    const { partitions } = await call('GET', api`/api/v1/storage/usage/${name}`);
    // Without a limit so far the broker names no segment, so its age and size are not known here.
    if (partitions.some((one) => !one.nextDeletion && one.sizeBytes > (isTime ? 0 : limit))) {
        return `Unless the topic is only compacted, segments ${isTime ? `older than ${duration(limit)}`
            : `above ${bytes(limit)} in a partition`} are deleted within minutes. This cannot be undone.`;
    }
    const gone = partitions.filter(({ nextDeletion: next, sizeBytes }) => next
        && (isTime ? next.newestTimestamp + limit < Date.now() : sizeBytes - next.sizeBytes >= limit))
        .map((partition) => partition.nextDeletion);
    if (gone.length === 0) {
        return `No segment is ${isTime ? `older than ${duration(limit)}` : 'above the limit'}: nothing is deleted now.`;
    }
    const size = gone.reduce((total, next) => total + next.sizeBytes, 0);
    return `Deletes the oldest segments of ${plural(gone.length, 'partition')} within minutes: at least `
        + `${bytes(size)}. This cannot be undone.`;
}

function remove(name) {
    confirm('Delete a topic', {
        action: 'Delete topic', isDangerous: true,
        preview: async () => {
            const [usage, lag] = await Promise.all([
                call('GET', api`/api/v1/storage/usage/${name}`), call('GET', '/api/v1/groups')]);
            const records = usage.partitions.reduce((total, partition) =>
                total + partition.logEndOffset - partition.logStartOffset, 0);
            const size = usage.partitions.reduce((total, partition) => total + partition.sizeBytes, 0);
            return h('div', h('p', 'Deletes ', h('strong', data(name)), ` with ${plural(records, 'record')} `
                + `(${bytes(size)}) in ${plural(usage.partitions.length, 'partition')}. This cannot be undone.`),
            lag.groups.length > 0 && h('p.quiet', `Offsets of groups in this topic are deleted as well.`));
        },
        run: () => call('DELETE', api`/api/v1/metadata/topics/${name}`),
        done: () => { location.hash = '#/topics'; return `${name} is deleted.`; },
    });
}
