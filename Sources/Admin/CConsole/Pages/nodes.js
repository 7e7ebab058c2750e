// The table of brokers, which the overview and the pages of brokers share.

import { api } from './api.js';
import { data, h, link, table, tag } from './elements.js';
import { bytes } from './text.js';

// Without a majority of voters nobody fences a dead broker, so its registration alone says too little.
function brokerState(overview, broker) {
    if (broker.status !== 'ONLINE') return 'offline';
    return overview.unreachableNodes.includes(broker.brokerId) ? 'unreachable' : 'online';
}

export const onlineBrokers = (overview) => overview.brokers.filter((broker) => brokerState(overview, broker) === 'online');

function stateTags(overview, broker) {
    const state = brokerState(overview, broker);
    if (state !== 'online') return tag(state, 'error');
    return [tag(state, 'good'), broker.brokerId === overview.controllerId && [' ', tag('controller', 'accent')]];
}

function diskSpace({ path, isOffline, trouble, freeBytes, totalBytes }, withPath) {
    return h('div',
        isOffline ? tag('failed', 'error') : totalBytes > 0 && [
            h('progress', { max: totalBytes, value: totalBytes - freeBytes, 'aria-label': 'Used disk space' }),
            `${bytes(freeBytes)} free of ${bytes(totalBytes)}`],
        trouble && [' ', tag(trouble.toLowerCase(), 'error')], withPath && h('small', data(path)));
}

export const brokersTable = (overview, { brokers = overview.brokers, withPaths = false, moreColumns = [] } = {}) => table([
    { name: 'Broker', cell: (broker) => link(api`#/brokers/${broker.brokerId}`, `Broker ${broker.brokerId}`) },
    { name: 'State', className: 'badge', cell: (broker) => stateTags(overview, broker) },
    { name: 'Address', className: 'bare', cell: (broker) => data(`${broker.host}:${broker.port}`, 'code') },
    brokers.some((broker) => broker.rack != null)
        && { name: 'Rack', cell: (broker) => broker.rack != null && data(broker.rack) },
    ...moreColumns,
    { name: 'Disk', className: 'bare', cell: (broker) => overview.directories
        .filter((directory) => directory.broker === broker.brokerId).map((one) => diskSpace(one, withPaths)) },
].filter(Boolean), brokers, { label: 'Brokers', empty: 'No such broker is registered.' });
