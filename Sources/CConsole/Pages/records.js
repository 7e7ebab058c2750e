// Records of a topic: search, live tail, decoding, and writing one.

import { api, get, post, query } from './api.js';
import { textOfBytes } from './bytes.js';
import { bytesOfBase64, bytesOfText, decode, hex, kinds, needsSchema, partitionOfKey } from './decoders.js';
import { confirm, data, dialog, field, h, note, options, refusal, show, table, time, visible } from './elements.js';
import { bytes, count, perSecond, plural } from './text.js';

const pageSize = 100;
// What the live tail keeps. It asks once a second for the newest records only, however many there are.
const tailSize = 200;
// How many records a backward search reads at a time, at first and at most.
const windows = { plain: 100, search: 5000, largest: 200000 };
// Longer text is shown when asked for.
const longText = 20000;

const begins = [['latest', 'Newest first'], ['earliest', 'Oldest first'], ['offset', 'From offset'],
    ['time', 'From time']];
const idOf = (record) => `${record.partition}:${record.offset}`;

const bytesOf = (record, name) => record[`${name}Base64`] != null
    ? bytesOfBase64(record[`${name}Base64`]) : record[name] == null ? null : bytesOfText(record[name]);

export function recordsTab(view, content, topic) {
    const storageKey = `dmq.decoding.${topic}`;
    let decoding = { kind: 'auto', schema: '' };
    try { decoding = { ...decoding, ...JSON.parse(localStorage.getItem(storageKey)) }; } catch { /* Not ours. */ }
    const given = Object.fromEntries(view.parameters);
    const wanted = given.offset && `${given.partition}:${given.offset}`;
    const state = {
        records: [], opened: new Map(), isTailing: false, isBusy: false, isAtEnd: false, readCount: 0, more: null,
        rate: null, run: 0, missing: new Set(),
    };

    // MARK: Controls

    const partition = h('select', options([['', 'All']]));
    const begin = h('select', options(begins, wanted ? 'offset' : 'latest'));
    const offset = h('input', { type: 'number', min: 0, value: given.offset ?? '0' });
    const moment = h('input', { type: 'datetime-local', step: 1 });
    const inputs = Object.fromEntries(['key', 'value', 'header']
        .map((name) => [name, h('input', { type: 'search' })]));
    inputs.header.placeholder = 'name, or name=text';
    const kind = h('select', options(kinds, decoding.kind));
    const schema = h('textarea', { spellcheck: 'false', value: decoding.schema });
    const schemaPlace = h('label', 'Schema of the values', schema);
    const [offsetPlace, momentPlace] = [field('Offset', offset), field('Time', moment)];
    const tail = h('button', { type: 'button', 'aria-pressed': 'false', onclick: () => toggleTail() }, 'Live tail');
    const stop = h('button', { type: 'button', onclick: () => { state.run += 1; finish(); } }, 'Stop');
    // Enabled when the partitions are known.
    const write = h('button.end', { type: 'button', disabled: true, onclick: async () => {
        if (await produce(topic, partition.options.length - 1) && !state.isTailing) search();
    } }, 'Write a record');
    const [summary, gaps, list] = [h('div.bar'), h('div'), h('div')];
    content.append(
        h('form.bar', { role: 'search', onsubmit: (event) => { event.preventDefault(); search(); } },
            field('Key contains', inputs.key, { isWide: true }),
            field('Value contains', inputs.value, { isWide: true }),
            field('Header', inputs.header, { isWide: true }), field('Partition', partition), field('Order', begin),
            offsetPlace, momentPlace, h('button.primary', 'Search'), tail),
        h('div.bar', field('Show values as', kind), schemaPlace, write), summary, gaps, list);
    schemaPlace.className = 'wide';

    const showControls = () => {
        offsetPlace.hidden = begin.value !== 'offset';
        momentPlace.hidden = begin.value !== 'time';
        schemaPlace.hidden = !needsSchema(kind.value);
        schema.placeholder = kind.value === 'avro' ? '{"type": "record", "name": "Order", "fields": [ … ]}'
            : 'message Order { string id = 1; }   Without a schema fields have numbers.';
    };
    begin.onchange = showControls;
    kind.onchange = schema.oninput = () => {
        decoding = { kind: kind.value, schema: schema.value };
        localStorage.setItem(storageKey, JSON.stringify(decoding));
        showControls();
        draw();
    };
    showControls();

    // MARK: Reading

    const filters = () => Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, input.value]));
    const hasFilter = () => Object.values(inputs).some((input) => input.value);
    const read = async (parameters) => {
        const run = state.run;
        const answer = await view.get(api`/api/v1/storage/topics/${topic}/records`
            + query({ partition: partition.value, ...filters(), limit: pageSize, ...parameters }));
        // The records of a search that was stopped or replaced meanwhile must not reach the list.
        if (run !== state.run) throw new DOMException('The search has ended.', 'AbortError');
        // A search has gaps from then on; the live tail shows the present state.
        if (state.isTailing) state.missing.clear();
        for (const number of answer.missingPartitions) state.missing.add(number);
        return answer;
    };
    const places = (entries) => entries.map(([number, place]) => `${number}:${place}`).join(',');

    function finish(error) {
        state.isBusy = false;
        draw();
        if (error) show(summary, refusal(error));
    }

    // Runs one search step after the other until there is a page of records.
    async function fill() {
        const run = state.run += 1;
        const goal = state.records.length + pageSize;
        state.isBusy = true;
        draw();
        try {
            while (!state.isAtEnd && state.records.length < goal) {
                await state.more();
                draw();
            }
            finish();
        } catch (error) {
            if (error.name !== 'AbortError' && run === state.run) finish(error);
        }
    }

    function search() {
        if (state.isTailing) toggleTail(false);
        Object.assign(state, { records: [], isAtEnd: false, readCount: 0, rate: null, missing: new Set() });
        state.opened.clear();
        state.more = begin.value === 'latest' ? backward() : forward();
        return fill();
    }

    function take(answer) {
        state.records.push(...answer.records);
        state.readCount += answer.readCount;
    }

    // From a place on; each answer says where the next one continues.
    function forward() {
        let next = { timestamp: begin.value === 'time' && moment.value ? new Date(moment.value).getTime() : null };
        if (begin.value === 'offset') {
            const numbers = partition.value ? [partition.value] : partitionNumbers();
            next = { from: places(numbers.map((number) => [number, offset.value || 0])) };
        }
        return async () => {
            const answer = await read(next);
            take(answer);
            next = { from: places(answer.partitions.map((place) => [place.partition, place.nextOffset])) };
            state.isAtEnd = answer.isAtEnd;
        };
    }

    // From the end on, in windows: the node reads forwards.
    function backward() {
        let [bounds, size] = [null, hasFilter() ? windows.search : windows.plain];
        return async () => {
            if (!bounds) {
                const { partitions } = await read({ last: 1, limit: 1 });
                bounds = partitions.map((place) => ({ ...place, before: place.endOffset }));
            }
            const share = Math.ceil(size / Math.max(bounds.length, 1));
            const starts = bounds.map((place) => Math.max(place.before - share, place.startOffset));
            const before = places(bounds.map((place) => [place.partition, place.before]));
            let from = places(bounds.map((place, index) => [place.partition, starts[index]]));
            const found = [];
            for (let isDone = false; !isDone;) {
                const answer = await read({ from, before, limit: 1000 });
                found.push(...answer.records);
                state.readCount += answer.readCount;
                from = places(answer.partitions.map((place) => [place.partition, place.nextOffset]));
                isDone = answer.isAtEnd;
            }
            found.sort((one, other) => other.timestamp - one.timestamp || other.offset - one.offset);
            state.records.push(...found);
            bounds.forEach((place, index) => { place.before = starts[index]; });
            state.isAtEnd = bounds.every((place) => place.before <= place.startOffset);
            if (hasFilter()) size = Math.min(size * 2, windows.largest);
        };
    }

    const partitionNumbers = () => [...partition.options].map((option) => option.value).filter(Boolean);

    // MARK: Live tail

    let ends = null;
    // How many of the newest records the next request searches; null: all new ones.
    let reach = null;
    let lastAsked = 0;

    function toggleTail(isOn = !state.isTailing) {
        state.isTailing = isOn;
        state.run += 1;
        state.isBusy = false;
        tail.setAttribute('aria-pressed', String(isOn));
        if (isOn) {
            Object.assign(state, { records: [], isAtEnd: true, readCount: 0, rate: null });
            state.opened.clear();
            ends = null;
            follow();
        }
        draw();
    }

    const follow = view.every(1, async () => {
        if (!state.isTailing) return;
        const from = ends && places(ends.map((place) => [place.partition, place.nextOffset]));
        // A search looks at all new records; without one the newest are enough.
        const answer = await read({ from, last: from && hasFilter() ? reach : tailSize, limit: tailSize });
        // A search that finds more than the list holds would fall further and further behind.
        reach = answer.isAtEnd ? null : Math.min(Math.max(answer.readCount, 1), windows.search);
        const now = performance.now();
        const sum = (entries) => entries.reduce((total, place) => total + place.endOffset, 0);
        if (ends) state.rate = (sum(answer.partitions) - sum(ends)) / (now - lastAsked) * 1000;
        [ends, lastAsked] = [answer.partitions, now];
        answer.records.sort((one, other) => other.timestamp - one.timestamp || other.offset - one.offset);
        state.records = [...answer.records, ...state.records].slice(0, tailSize);
        draw();
    });

    // MARK: Showing

    function draw() {
        const { records } = state;
        show(summary,
            state.isTailing && h('span', `${perSecond(state.rate)} new records/s. The newest are on top.`),
            !state.isTailing && h('span.quiet', state.isBusy ? 'Searching … ' : '',
                hasFilter() || state.readCount > records.length
                    ? `${plural(records.length, 'record')} found in ${count(state.readCount)}`
                    : plural(records.length, 'record')),
            state.isBusy && stop,
            !state.isBusy && !state.isTailing && state.more && !state.isAtEnd
                && h('button', { type: 'button', onclick: fill }, hasFilter() ? 'Continue the search' : 'Show more'));
        const missing = [...state.missing].sort((one, other) => one - other);
        show(gaps, missing.length > 0 && h('ul.notes', note('warning',
            `${missing.length === 1 ? 'Partition' : 'Partitions'} ${missing.join(', ')} could not be read: `
                + 'there is no leader, or it does not respond.',
            'Records may be missing from this list. Search again when the brokers are back.')));
        if (records.length === 0) {
            return show(list, h('div.sheet', h('p.empty', state.isBusy ? 'Reading …' : state.isTailing
                ? 'Waiting for new records.' : missing.length > 0 ? 'Nothing found in the other partitions.' : hasFilter()
                    ? 'No record matches. Text is compared exactly, with upper and lower case.'
                    : 'There are no records here.')));
        }
        const names = ['Offset', 'Time', 'Key', 'Value', 'Size'];
        const cell = (index, ...children) => h('td', {
            role: 'cell', 'data-label': names[index], class: index === 4 && 'number' }, h('div', children));
        show(list, h('div.sheet', h('table.records', { 'aria-label': 'Records', role: 'table' },
            h('thead', h('tr', { role: 'row' }, names.map((name, index) =>
                h('th', { scope: 'col', class: index === 4 && 'number' }, name)))),
            h('tbody', records.map((record) => {
                const id = idOf(record);
                const isOpen = state.opened.has(id);
                return [
                    h('tr', { role: 'row', class: id === wanted && 'wanted' },
                        cell(0, h('button.open', { type: 'button', 'aria-expanded': String(isOpen),
                            title: 'Show the whole record', onclick: () => toggle(record) },
                        `${record.partition} : ${count(record.offset)}`)),
                        cell(1, time(record.timestamp)), cell(2, preview(record, 'key')),
                        cell(3, preview(record, 'value')),
                        cell(4, bytes((record.keySize ?? 0) + (record.valueSize ?? 0)))),
                    isOpen && h('tr', { role: 'row' },
                        h('td', { colspan: 5, role: 'cell' }, state.opened.get(id))),
                ];
            })))));
    }

    function preview(record, name) {
        const content = bytesOf(record, name);
        if (!content) return h('span.quiet', name === 'value' ? 'null (deletes the key)' : 'null');
        const shown = name === 'key' ? 'auto' : decoding.kind;
        let text;
        try {
            text = shown === 'auto' || shown === 'text' || shown === 'json' || record.isCut
                ? textOfBytes(content) ?? compactHex(content)
                : shown === 'hex' ? compactHex(content)
                    : decode(content, shown, decoding.schema).replace(/\s+/g, ' ');
        } catch (error) {
            return h('span.invalid', error.message);
        }
        return h('bdi.line.mono', visible(text.slice(0, 300)).replace(/[\n\t]/g, ' '));
    }

    async function toggle(record) {
        const id = idOf(record);
        if (state.opened.delete(id)) return draw();
        // The rows have to stay where they are while one is read.
        if (state.isTailing) toggleTail(false);
        const place = h('div.record', h('p.quiet', 'Reading …'));
        state.opened.set(id, place);
        draw();
        try {
            let whole = record;
            if (record.isCut) {
                const answer = await view.get(
                    api`/api/v1/storage/topics/${topic}/partitions/${record.partition}`
                        + query({ offset: record.offset, limit: 1 }));
                whole = answer.records.find((found) => found.offset === record.offset);
                if (!whole) throw new Error('The record was deleted meanwhile.');
            }
            state.opened.set(id, details(topic, { ...whole, partition: record.partition }, decoding));
        } catch (error) {
            state.opened.set(id, h('div.record', refusal(error)));
        }
        draw();
    }

    get(api`/api/v1/metadata/topics/${topic}`, view.signal).then(async (found) => {
        partition.append(...found.partitions.map((one) => h('option', { value: one.id }, one.id)));
        partition.value = given.partition ?? '';
        write.disabled = false;
        // The live tail may be on already.
        if (!state.isTailing) await search();
        const first = state.records.find((record) => idOf(record) === wanted);
        if (first) toggle(first);
    }).catch((error) => { if (error.name !== 'AbortError') show(list, refusal(error)); });
}

const compactHex = (content) => '0x' + [...content.subarray(0, 64)]
    .map((byte) => byte.toString(16).padStart(2, '0')).join('') + (content.length > 64 ? '…' : '');

// MARK: One record

// Text of any length: the beginning, and the rest when asked for.
function longBlock(text) {
    const block = h('pre', { tabindex: 0 }, visible(text.slice(0, longText)));
    if (text.length <= longText) return block;
    const button = h('button', { type: 'button', onclick: () => {
        block.textContent = visible(text);
        button.remove();
    } }, `Show all ${count(text.length)} characters`);
    return [block, button];
}

function decoded(content, decoding) {
    if (content === null) return h('p.quiet', 'null');
    try {
        return longBlock(decode(content, decoding.kind, decoding.schema));
    } catch (error) {
        return [h('ul.notes', note('warning', data(error.message), 'Choose another format or schema.')),
            longBlock(hex(content.subarray(0, 4096)))];
    }
}

function details(topic, record, decoding) {
    const value = bytesOf(record, 'value');
    return h('div.record',
        h('p.quiet', `Partition ${record.partition}, offset ${count(record.offset)}, `,
            h('code', new Date(record.timestamp).toISOString()), `, value of ${bytes(value?.length ?? 0)}`),
        h('div', h('h3', 'Key'), decoded(bytesOf(record, 'key'), { kind: 'auto' })),
        record.headers.length > 0 && h('div', h('h3', 'Headers'), table([
            { name: 'Name', cell: (header) => data(header.key) },
            { name: 'Value', cell: (header) => decoded(bytesOf(header, 'value'), { kind: 'auto' }) },
        ], record.headers, { label: 'Headers' })),
        h('div', h('h3', 'Value'), decoded(value, decoding)));
}

// MARK: Writing

// Resolves with true once a record is written.
function produce(topic, partitionCount) {
    return dialog(`Write a record to ${topic}`, (close) => {
        const partition = h('select', options([['', 'By key'],
            ...Array.from({ length: partitionCount }, (_, number) => [number, number])]));
        const [key, value] = [h('input'), h('textarea', { rows: 6 })];
        const headers = h('textarea', { rows: 2, placeholder: 'name=value, one in a line' });
        const isNull = h('input', { type: 'checkbox' });
        isNull.onchange = () => { value.disabled = isNull.checked; };
        const submit = async (event) => {
            event.preventDefault();
            const record = {
                key: key.value === '' ? null : key.value, value: isNull.checked ? null : value.value,
                headers: headers.value.split('\n').filter(Boolean).map((line) => {
                    const [name, ...rest] = line.split('=');
                    return { key: name, value: rest.join('=') };
                }),
            };
            const chosen = partition.value !== '' ? Number(partition.value)
                : record.key === null ? 0 : partitionOfKey(bytesOfText(record.key), partitionCount);
            const path = api`/api/v1/storage/topics/${topic}/partitions/${chosen}`;
            const isWritten = await confirm('Write this record?', {
                action: 'Write the record',
                preview: async () => {
                    const { highWatermark } = await get(path + query({ limit: 1 }));
                    return h('div.record',
                        h('p', `Appends one record to partition ${chosen} of `, data(topic),
                            highWatermark === 0 ? ', as its first one' : `, after offset ${count(highWatermark - 1)}`,
                            '. All groups that read the topic get it. It cannot be taken back.'),
                        details(topic, { ...record, partition: chosen, offset: highWatermark,
                            timestamp: Date.now() }, { kind: 'auto' }));
                },
                run: () => post(path, record),
                done: (answer) => `Written at offset ${count(answer.offset)} of partition ${answer.partition}.`,
            });
            if (isWritten) close(true);
        };
        return h('form.fields', { onsubmit: submit },
            field('Key (empty: none)', key), field('Value', value),
            h('label', h('span', isNull, ' No value: deletes the key in a compacted topic')),
            field('Headers', headers), field('Partition', partition),
            h('div.actions', h('button', { type: 'button', onclick: () => close() }, 'Cancel'),
                h('button.primary', 'Preview')));
    });
}
