// Brokers with their disks, partitions that need attention, reassignments, elections, and rejected requests.

import { api, get, post } from './api.js';
import { confirm, data, dialog, field, figures, h, link, refusal, show, table, tag, time } from './elements.js';
import { historySection } from './history.js';
import { brokersTable, onlineBrokers } from './nodes.js';
import { topicPath } from './overview.js';
import { settingsTable } from './settings.js';
import { bytes, count, duration, plural } from './text.js';

const voterStates = {
    LEADER: ['leader', 'accent'], FOLLOWER: ['follower', 'good'], UNREACHABLE: ['unreachable', 'error'],
    UNATTACHED: ['without a leader', 'warning'],
};

export function brokersPage(view) {
    const [brokers, partitions] = [h('section'), h('section')];
    const topic = h('input', { type: 'search', placeholder: 'All partitions of a topic',
        'aria-label': 'All partitions of a topic' });
    view.element.append(h('div.title', h('h1', 'Brokers')), brokers,
        h('h2', 'Partitions'),
        h('form.bar', { onsubmit: (event) => { event.preventDefault(); refresh(); } },
            h('label.filter', topic), h('button', 'Show')), partitions);
    let online = [];

    view.every(5, async () => {
        const [state, quorum] = await Promise.all([view.get('/api/v1/overview'), view.get('/api/v1/raft/status')]);
        online = onlineBrokers(state).map((broker) => broker.brokerId);
        // Only the controller knows the heartbeats.
        const moreColumns = [state.brokers.some((broker) => broker.lastHeartbeat != null)
            && { name: 'Last heartbeat', isMinor: true, cell: (broker) => time(broker.lastHeartbeat, true) }];
        show(brokers, brokersTable(state, { withPaths: true, moreColumns }), h('h2', 'Controllers'), table([
            { name: 'Voter', cell: (voter) => `Node ${voter.nodeId}` },
            { name: 'State', className: 'badge', cell: (voter) => tag(...voterStates[voter.state]) },
            { name: 'Lag', isNumber: true, cell: (voter) => voter.state === 'FOLLOWER' && count(voter.lag) },
            { name: 'Last fetch', isNumber: true,
                cell: (voter) => voter.state !== 'LEADER' && time(voter.lastFetchTimestamp, true) },
        ], quorum.voters, { label: 'Controllers' }));
    });

    const refresh = view.every(5, async () => {
        const name = topic.value.trim();
        let state;
        try {
            state = await view.get('/api/v1/storage/replication/status'
                + (name ? `?topic=${encodeURIComponent(name)}` : ''));
        } catch (error) {
            if (error.name === 'AbortError') throw error;
            return show(partitions, refusal(error));
        }
        show(partitions,
            figures([
                ['Partitions', count(state.totalPartitions)],
                ['Offline', count(state.offlinePartitions), null, state.offlinePartitions > 0 && 'error'],
                ['Under-replicated', count(state.underReplicatedPartitions), null,
                    state.underReplicatedPartitions > 0 && 'warning'],
                ['Under min ISR', count(state.underMinIsrPartitions), null, state.underMinIsrPartitions > 0 && 'error'],
                ['Reassigning', count(state.reassigningPartitions)],
            ]),
            table([
                { name: 'Partition', cell: (place) => [link(topicPath(place.topic), place.topic),
                    ` / ${place.partition}`] },
                { name: 'Leader', cell: (place) => place.leader < 0 ? tag('none', 'error') : place.leader },
                { name: 'Replicas', cell: (place) => replicas(place) },
                view.may('Alter') && { name: 'Actions', className: 'row-actions', cell: (place) => [
                    h('button', { type: 'button', 'aria-label': `Reassign: ${place.topic} / ${place.partition}`,
                        onclick: () => reassign(place, online, refresh) }, 'Reassign'),
                    canElect(place)
                        && h('button', { type: 'button', 'aria-label': `Elect a leader: ${place.topic} / ${place.partition}`,
                            onclick: () => elect(place, refresh) }, 'Elect a leader')] },
            ].filter(Boolean), state.partitions.sort((one, other) => urgency(other) - urgency(one)), {
                label: 'Partitions', pageSize: 15,
                empty: 'All partitions have a leader, and all of their replicas are in sync.',
            }));
    });
}

const urgency = (place) => (place.leader < 0 ? 2 : 0) + (place.topic.startsWith('__') ? 0 : 1);

const canElect = ({ leader, replicaStates }) => leader < 0
    ? replicaStates.some(({ state }) => state !== 'OFFLINE') : replicaStates[0].state === 'IN_SYNC';

function replicas(place) {
    const followers = new Map(place.followers.map((follower) => [follower.broker, follower]));
    return place.replicaStates.map(({ broker: id, state }) => {
        const follower = followers.get(id);
        if (state === 'OFFLINE') return tag(`${id} offline`, 'error');
        if (state === 'ADDING') return tag(`${id} adding, ${follower?.copiedPercent ?? 0} % copied`, 'accent');
        if (place.removingReplicas.includes(id)) return tag(`${id} removing`);
        if (state !== 'OUT_OF_SYNC') return tag(id);
        return tag(follower?.missingRecords > 0
            ? `${id} behind by ${plural(follower.missingRecords, 'record')}, ${duration(follower.lagMs)}`
            : `${id} out of sync`, 'warning');
    }).map((element) => [element, ' ']);
}

function reassign(place, online, changed) {
    const name = `${place.topic} / ${place.partition}`;
    const isMoving = place.addingReplicas.length + place.removingReplicas.length > 0;
    const run = async (wanted, close) => {
        const isDone = await confirm(`Reassign ${name}?`, {
            action: wanted ? 'Move the replicas' : 'Cancel the move',
            preview: async () => {
                if (!wanted) {
                    return h('p', 'Keeps the replicas as they were before the move. Copied records are deleted.');
                }
                const usage = await get(api`/api/v1/storage/usage/${place.topic}`);
                const size = usage.partitions.find((one) => one.partition === place.partition)?.sizeBytes;
                const added = wanted.filter((id) => !place.replicas.includes(id));
                const removed = place.replicas.filter((id) => !wanted.includes(id));
                const list = (ids) => `broker ${ids.join(', ')}`;
                if (added.length + removed.length === 0 && wanted[0] === place.replicas[0]) {
                    return { content: [], obstacle: 'The replicas are on these brokers already.' };
                }
                return {
                    obstacle: wanted.some((id) => !online.includes(id))
                        ? `Only these brokers are online: ${online.join(', ')}.` : null,
                    content: [
                        added.length > 0 && h('p', `Copies ${bytes(size)} to ${list(added)}.`),
                        removed.length > 0 && h('p', `Deletes the replica of ${list(removed)} after that.`),
                        h('p', `Broker ${wanted[0]} becomes the preferred leader. Clients can use the partition all `
                            + 'the time.')],
                };
            },
            run: () => post('/api/v1/metadata/reassignments',
                { topic: place.topic, partition: place.partition, replicas: wanted }),
            done: wanted ? `${name} moves.` : `The move of ${name} is cancelled.`,
        });
        if (isDone) { close(); changed(); }
    };
    dialog(`Reassign ${name}`, (close) => {
        const wanted = h('input', {
            required: true, value: place.replicas.join(', '), pattern: '\\s*\\d+(\\s*,\\s*\\d+)*\\s*' });
        return h('form.fields', {
            onsubmit: (event) => { event.preventDefault(); run(wanted.value.split(',').map(Number), close); },
        },
        h('p.quiet', `Brokers online: ${online.join(', ')}`),
        field('Brokers with a replica, the preferred leader first', wanted),
        h('div.actions',
            isMoving && h('button', { type: 'button', onclick: () => run(null, close) }, 'Cancel the present move'),
            h('button', { type: 'button', onclick: () => close() }, 'Close'), h('button.primary', 'Preview')));
    });
}

async function elect(place, changed) {
    const isUnclean = place.leader < 0;
    const isDone = await confirm(`Elect a leader for ${place.topic} / ${place.partition}?`, {
        action: isUnclean ? 'Elect, and lose records' : 'Elect', isDangerous: isUnclean,
        preview: () => isUnclean
            ? h('p', 'No replica with all records is online. Another one becomes the leader: ',
                h('strong', 'records that it lacks are lost for good'), '. Start a broker with an in-sync replica (',
                place.isr.join(', '), ') instead if you can.')
            : h('p', `Broker ${place.replicas[0]} becomes the leader in place of broker ${place.leader}. Clients `
                + 'notice it as a retry of some milliseconds.'),
        run: () => post('/api/v1/metadata/elections', {
            topic: place.topic, partition: place.partition, type: isUnclean ? 'UNCLEAN' : 'PREFERRED' }),
        done: (answer) => `Broker ${answer.leader} leads the partition.`,
    });
    if (isDone) changed();
}

export function brokerPage(view) {
    const [id] = view.parts;
    view.title(`Broker ${id}`);
    const [state, content] = [h('section'), h('section', h('h2', 'Configuration'))];
    view.element.append(h('div', h('p.crumbs', h('a', { href: '#/brokers' }, 'Brokers')),
        h('div.title', h('h1', data(`Broker ${id}`)))), state, historySection(view, { broker: id }), content);
    view.every(5, async () => {
        const overview = await view.get('/api/v1/overview');
        const brokers = overview.brokers.filter((broker) => String(broker.brokerId) === id);
        show(state, brokersTable(overview, { brokers, withPaths: true }));
    });
    if (!view.may('DescribeConfigs')) return content.remove();
    settingsTable(view, content, api`/api/v1/metadata/brokers/${id}/settings`, { pageSize: 15 });
}

// MARK: Rejections

// What to do about a rejection, by words in its event or error.
const advice = [
    [/access denied|AUTHORIZATION/, ({ principal = 'USER', operation = 'OPERATION', resource = 'RESOURCE' }) =>
        `Allow it with: dmq acl add ${principal.replace(/^User:/, '')} ${operation.toLowerCase()} `
            + resource.replace(/^\w+/, (type) => type.toLowerCase())],
    [/authentication failed/, () => 'Check the user, the password and the mechanism of the client.'],
    [/TLS/, () => 'Check security.protocol and the certificates of the client.'],
    [/connection refused/, (details) => `Close connections, or raise ${details.setting ?? 'the limit'}.`],
    [/MESSAGE_TOO_LARGE|RECORD_LIST_TOO_LARGE/,
        () => 'Send smaller records, or raise max.message.bytes of the topic.'],
    [/UNKNOWN_TOPIC/, () => 'Create the topic, or correct its name in the client.'],
    [/NOT_ENOUGH_REPLICAS/, () => 'Start the missing brokers: too few replicas are in sync.'],
];

export function rejectionsPage(view) {
    const list = h('section');
    view.element.append(h('div', h('div.title', h('h1', 'Rejections')),
        h('p.quiet', 'The last requests, logins and connections that this broker has refused. Other brokers have '
            + 'their own list.')), list);
    view.every(5, async () => {
        const { rejections } = await view.get('/api/v1/rejections');
        show(list, table([
            { name: 'Event', cell: (one) => [one.event,
                one.details.request && h('small', data(one.details.request))] },
            { name: 'Time', className: 'badge', cell: (one) => time(one.timestamp, true) },
            { name: 'Client', className: 'bare', cell: (one) => [data(one.details.peer ?? one.details.host ?? '–'),
                one.details.client && h('small', data(one.details.client)),
                one.details.principal && h('small', data(one.details.principal))] },
            { name: 'Reason', className: 'bare', cell: (one) => {
                const { reason, error, peer, host, client, principal, request, ...rest } = one.details;
                const text = `${one.event} ${error ?? ''}`;
                const known = advice.find(([pattern]) => pattern.test(text));
                return [data(reason ?? error ?? ''), h('small', data(Object.entries(rest)
                    .map(([name, value]) => `${name}: ${value}`).join(', '))),
                known && h('small', data(known[1](one.details)))];
            } },
        ], rejections, { label: 'Rejections', pageSize: 15, empty: 'This broker has not refused anything.' }));
    });
}
