// The clients of the cluster, their load, and the settings that cost the most.

import { data, field, figures, h, link, note, options, show, table } from './elements.js';
import { topicPath } from './overview.js';
import { bytes, bytesPerSecond, count, perSecond, plural, sentence } from './text.js';

const groupings = [
    ['client', 'Client ID', 'clientIds'], ['user', 'User', 'users'], ['address', 'Address', 'addresses'],
];
const orders = [
    ['requests', 'Requests'], ['bytes', 'Bytes'], ['batches', 'Batches'], ['connections', 'Open connections'],
    ['connects', 'New connections'], ['errors', 'Errors'], ['throttled', 'Throttled time'],
];

// A measurement takes its time, so the first one is short.
const [firstMilliseconds, laterMilliseconds] = [1000, 3000];
const rowLimit = 200;

export function clientsPage(view) {
    const choose = (name, choices) => choices.find(([value]) => value === view.parameters.get(name)) ?? choices[0];
    const [grouping, [order]] = [choose('by', groupings), choose('sort', orders)];
    const path = (by, sort) => `#/clients?by=${by}&sort=${sort}`;
    const content = h('section', h('p.quiet', 'Measuring…'));
    const onchange = ({ target }) => { location.hash = path(grouping[0], target.value); };
    view.element.append(
        h('div.title', h('h1', 'Clients'),
            h('div.actions', field('Sort by', h('select', { onchange }, options(orders, order))))),
        h('nav.tabs', { 'aria-label': 'Rows' }, groupings.map(([by, name]) =>
            h('a', { href: path(by, order), 'aria-current': by === grouping[0] && 'page' }, name))), content);
    let interval = firstMilliseconds;
    view.every(1, async () => {
        const query = `by=${grouping[0]}&sort=${order}&limit=${rowLimit}&intervalMs=${interval}`;
        showClients(content, await view.get(`/api/v1/clients?${query}`), grouping);
        interval = laterMilliseconds;
    });
}

function showClients(element, listing, grouping) {
    const { total, unnamed, clients } = listing;
    const more = listing.rowCount - clients.length;
    show(element,
        h('ul.notes', listing.brokers.map(({ detail }) => detail != null && note('warning', data(sentence(detail))))),
        figures([
            ['Connections', count(total.connections), `${perSecond(total.perSecond.openedConnections)} new a second`],
            ['Requests a second', perSecond(total.perSecond.requests)],
            ['In', bytesPerSecond(total.perSecond.receivedBytes)],
            ['Out', bytesPerSecond(total.perSecond.sentBytes)],
            ['Mean batch', bytes(total.bytesPerBatch), `${perSecond(total.perSecond.batches)} a second`],
        ]),
        h('h2', 'What would help'),
        listing.advice.length === 0 ? h('p.quiet', 'No client has settings that cost much.')
            : h('ul.notes', listing.advice.map(({ message, remedy }) =>
                note('advice', data(sentence(message)), data(sentence(remedy))))),
        h('h2', 'Load'),
        table(columns(grouping), clients, { label: 'Clients', pageSize: 20, empty: 'No client is connected.' }),
        more > 0 && h('p.quiet', `${plural(more, 'further row is', 'further rows are')} not listed.`),
        unnamed.connections + unnamed.counts.requests > 0 && h('p.quiet',
            `Clients that the brokers have no room to name have ${plural(unnamed.connections, 'connection')}, `
            + `and send ${perSecond(unnamed.perSecond.requests)} requests a second.`));
}

// The first names of a kind, and how many follow.
function names({ names: known, count: all, hasMore }, shown, make = (name) => data(name || '""')) {
    const rest = all > shown ? ` +${count(all - shown)}` : hasMore && ' and more';
    return [known.slice(0, shown).map((name, index) => [index > 0 && ', ', make(name)]), rest && h('span.quiet', rest)];
}

function columns([by, title, key]) {
    const below = (...content) => h('small', content);
    const rate = (name, figure, format, more = () => null, isMinor = false) => ({
        name, isNumber: true, isMinor, cell: (row) => row.counts[figure] > 0 && [format(row.perSecond[figure]), more(row)],
    });
    const batch = (row) => row.bytesPerBatch != null
        && [bytes(row.bytesPerBatch), below(`${row.codecs.join(', ')} · acks ${row.acks.join(', ')}`)];
    return [
        { name: title, cell: (row) => [
            names(row[key], 1), below(by === 'client' ? names(row.libraries, 1) : names(row.clientIds, 2))] },
        { name: 'Connections', isNumber: true, cell: (row) => [count(row.connections),
            row.counts.openedConnections > 0 && below(`${perSecond(row.perSecond.openedConnections)} new/s`)] },
        rate('Requests/s', 'requests', perSecond),
        rate('In', 'receivedBytes', bytesPerSecond), rate('Out', 'sentBytes', bytesPerSecond),
        { name: 'Batch', isNumber: true, cell: batch },
        { name: 'Throttled', isNumber: true,
            cell: (row) => row.throttledMs > 0 && `${perSecond(100 * row.throttledShare)} %` },
        rate('Errors/s', 'errors', perSecond, (row) => below(Object.keys(row.errorCodes)[0]), true),
        { name: 'Topics', isMinor: true, cell: (row) => names(row.topics, 2, (topic) => link(topicPath(topic), topic)) },
    ];
}
