// Shows one record: its key or value in a line of the list, and all of it.

import { hexOfBytes, numberOfBytes, numberType, textOfBytes } from './bytes.js';
import { decode, hex, indented, needsSchema, plainText } from './decoders.js';
import { button, data, h, note, show, table } from './elements.js';
import { copy, download, recordLine } from './export.js';
import { coloured, unescaped } from './json.js';
import { recordPath } from './overview.js';
import { bytesOf, decodedJSON, framedValue } from './parts.js';
import { schemaLink } from './schemas.js';
import { bytes, count, isDate } from './text.js';

// Longer text is shown when asked for.
const longText = 20000;

const compactHex = (content) => hexOfBytes(content.subarray(0, 64)) + (content.length > 64 ? '…' : '');

// What the node has decoded by the record's own schema, unless the user has asked for the bytes.
export const registeredJSON = (record, name, kind) => kind === 'text' || kind === 'hex' ? null : decodedJSON(record, name);

// Other bytes of these lengths look like numbers too, so the bytes follow.
function asNumber(content) {
    const number = numberOfBytes(content);
    return number && [number, h('span.quiet', ` ${numberType(content)}, ${hexOfBytes(content)}`)];
}

export function partLine(content, json, kind) {
    const number = json == null && kind === 'auto' && asNumber(content);
    if (number) return h('bdi.line.mono', number);
    const text = json ?? (kind === 'hex' ? null : textOfBytes(content)) ?? compactHex(content);
    return h('bdi.line.mono', coloured((kind === 'text' ? text : unescaped(text)).slice(0, 300).replace(/\r?\n|\t/g, ' ')));
}

// Text of any length: the beginning, and the rest when asked for.
function longBlock(text) {
    const block = h('pre', { tabindex: 0 }, coloured(text.slice(0, longText)));
    if (text.length <= longText) return block;
    const button = h('button', { type: 'button', onclick: () => {
        show(block, coloured(text));
        button.remove();
    } }, `Show all ${count(text.length)} characters`);
    return [block, button];
}

function plainBlock(content) {
    if (content === null) return h('p.quiet', 'null');
    const number = asNumber(content);
    if (number) return h('pre', number);
    return longBlock(content.length <= 16 && textOfBytes(content) === null ? hexOfBytes(content) : plainText(content));
}

// The key or the value under a heading. A pasted schema comes first, then the registered one.
async function part(record, name, title, { kind, schema }) {
    const [content, named] = [bytesOf(record, name), record[`${name}Decoded`]];
    if (content === null) return [h('h3', title), plainBlock(content)];
    const json = registeredJSON(record, name, kind);
    const registered = () => [h('h3', `${title} · `, schemaLink(named)), longBlock(indented(json))];
    if (json && !needsSchema(kind)) return registered();
    const reason = named?.error && h('p.quiet', 'Not decoded: ', data(named.error));
    if (kind === 'auto') return [h('h3', title), plainBlock(content), reason];
    try {
        const { header } = framedValue(record);
        // Decoding leaves out the fields that a pasted schema lacks.
        const numbered = kind === 'protobuf' && schema.trim() !== '' && await decode(content, kind, '', header).catch(() => null);
        return [h('h3', title), longBlock(await decode(content, kind, schema, header)),
            numbered && h('details', h('summary', 'All fields by number'), longBlock(numbered))];
    } catch (error) {
        const warning = h('ul.notes', note('warning', data(error.message), 'Choose another format or schema.'));
        return json ? [warning, registered()] : [h('h3', title), warning, longBlock(hex(content.subarray(0, 4096)))];
    }
}

export function exportButtons(topic, record, partitionCount) {
    const { partition, offset, value, valueBase64, valueDecoded } = record;
    return [
        decodedJSON(record, 'value') && button('Copy JSON', () => copy(valueDecoded.json)),
        (value ?? valueBase64) != null && [
            button(value != null ? 'Copy value' : 'Copy as base64', () => copy(value ?? valueBase64)),
            button('Download value', () => download(`${topic}-${partition}-${offset}.bin`, [bytesOf(record, 'value')]))],
        button('Copy record', () => copy(recordLine(record, partitionCount))),
        button('Copy link', () => copy(new URL(recordPath(topic, partition, offset), location.href).href))];
}

export async function details(record, decoding, actions) {
    const value = bytesOf(record, 'value');
    return h('div.record',
        h('div.title', h('p.quiet', `Partition ${record.partition}, offset ${count(record.offset)}, `,
            isDate(record.timestamp) && [h('code', new Date(record.timestamp).toISOString()), ', '],
            `value of ${bytes(value?.length ?? 0)}`), h('div.actions', actions)),
        await recordParts(record, decoding));
}

export async function recordParts(record, decoding = { kind: 'auto' }) {
    return [
        h('div', await part(record, 'key', 'Key', { kind: 'auto' })),
        record.headers.length > 0 && h('div', h('h3', 'Headers'), table([
            { name: 'Name', cell: (header) => data(header.key) },
            { name: 'Value', className: 'bare', cell: (header) => plainBlock(bytesOf(header, 'value')) },
        ], record.headers, { label: 'Headers' })),
        h('div.payload', await part(record, 'value', 'Value', decoding))];
}
