// The first page: what is wrong, and how much the cluster has to do.

import { api } from './api.js';
import { data, figures, h, link, note, refusal, show, table, tag } from './elements.js';
import { bytes, bytesPerSecond, count, duration, perSecond, plural, rate } from './text.js';

export const recordPath = (topic, partition, offset) =>
    `#/topics/${encodeURIComponent(topic)}/records?partition=${partition}&offset=${offset}`;
export const groupPath = (group) => `#/groups/${encodeURIComponent(group)}`;
export const topicPath = (topic, tab = '') => `#/topics/${encodeURIComponent(topic)}${tab && '/' + tab}`;

const isSevere = (one) => one.reason === 'NOT_COMMITTING' || one.reason === 'RECORD_DELETED';

// A group that does not get further, with the way to the record at which it stands.
export function standstill(one, { isInGroup = false, actions = [] } = {}) {
    return note(isSevere(one) ? 'error' : 'warning',
        [!isInGroup && ['Group ', link(groupPath(one.groupId), one.groupId), ' stands still in '],
            isInGroup && 'Stands still in ',
            link(topicPath(one.topic), one.topic), `, partition ${one.partition}`,
            one.since != null && `, for ${duration(Date.now() - one.since)}`,
            `: ${plural(one.lag, 'record waits', 'records wait')}.`],
        `${one.message} ${one.hint}`,
        h('a.button', { href: recordPath(one.topic, one.partition, one.offset) }, 'Show the record'),
        !isInGroup && h('a.button', { href: groupPath(one.groupId) }, 'Show the group'), ...actions);
}

const places = { BROKER: '#/brokers', PARTITIONS: '#/brokers', DISK: '#/brokers', QUORUM: '#/brokers' };

export function overviewPage(view) {
    const [problems, state] = [h('section'), h('section')];
    const known = { problems: null, standstills: null, advice: [] };
    view.element.append(h('div.title', h('h1', 'Overview')), problems, state);

    function showProblems() {
        if (!known.problems && !known.standstills) return;
        const notes = [
            ...(known.problems ?? []).map((problem) => [problem.severity === 'ERROR',
                note(problem.severity === 'ERROR' ? 'error' : 'warning', data(problem.message),
                    data(problem.hint), h('a.button', { href: places[problem.subject] }, 'Show'))]),
            ...(known.standstills ?? []).map((one) => [isSevere(one), standstill(one)]),
        ].sort(([one], [other]) => other - one).map(([, element]) => element);
        const isGood = notes.length === 0 && known.problems && known.standstills;
        show(problems, h('h2', 'Problems'), h('ul.notes', notes,
            isGood && note('good', 'No problems. All brokers are online, and all groups get further.'),
            known.advice.map((one) => note('advice', data(one.message), data(one.hint)))));
    }

    let last = null;
    view.every(5, async () => {
        let now;
        try {
            now = await view.get('/api/v1/overview');
        } catch (error) {
            if (error.name === 'AbortError') throw error;
            return show(state, refusal(error));
        }
        known.problems = now.problems;
        known.advice = now.advice;
        showProblems();
        showState(state, now, last);
        last = now;
    });
    view.every(20, async () => {
        try {
            known.standstills = (await view.get('/api/v1/lag')).standstills;
        } catch (error) {
            if (error.name === 'AbortError') throw error;
            return;
        }
        showProblems();
    });
}

function showState(element, now, last) {
    const online = now.brokers.filter((broker) => broker.status === 'ONLINE').length;
    show(element,
        h('h2', 'Cluster'),
        figures([
            ['Brokers', `${online} of ${now.brokers.length}`, 'online'],
            ['Topics', count(now.topicCount), plural(now.partitionCount, 'partition')],
            ['Received', bytesPerSecond(rate(last, now, 'receivedBytes')), `by broker ${now.nodeId}`],
            ['Sent', bytesPerSecond(rate(last, now, 'sentBytes')), `by broker ${now.nodeId}`],
            ['Requests/s', perSecond(rate(last, now, 'requestCount')),
                plural(now.connectionCount, 'connection')],
        ]),
        h('h2', 'Brokers'),
        table([
            { name: 'Broker', cell: (broker) => link(api`#/brokers/${broker.brokerId}`, broker.brokerId) },
            { name: 'Address', cell: (broker) => data(`${broker.host}:${broker.port}`) },
            { name: 'State', cell: (broker) => [
                tag(broker.status.toLowerCase(), broker.status === 'ONLINE' ? 'good' : 'error'),
                broker.brokerId === now.controllerId && [' ', tag('controller')]] },
            { name: 'Free disk space', cell: (broker) => now.directories
                .filter((directory) => directory.broker === broker.brokerId)
                .map((directory) => h('div', directory.isOffline ? tag('failed', 'error')
                    : `${bytes(directory.freeBytes)} of ${bytes(directory.totalBytes)}`,
                directory.trouble && [' ', tag(directory.trouble.toLowerCase(), 'error')])) },
        ], now.brokers, { label: 'Brokers' }),
        h('p.quiet', 'Cluster ', data(now.clusterId, 'code'), `, dmq ${now.release}.`));
}
