// Avro: data without names or types, which the schema has.

import { Reader, deepest, registryByteCount, small } from './bytes.js';

// Items of some types take no bytes, so the data alone do not bound a list.
const mostItems = 100000;

export function decodeAvro(bytes, schema) {
    let root;
    try { root = JSON.parse(schema); } catch { throw new Error('The Avro schema is not JSON.'); }
    const names = new Map();
    collect(root, '', names);
    const attempt = (start) => {
        const reader = new Reader(bytes.subarray(start));
        const value = avroValue(root, reader, names, '', 0);
        if (!reader.isAtEnd) throw new Error(`${bytes.length - start - reader.position} bytes are left: `
            + 'the data have another schema.');
        return value;
    };
    if (bytes[0] !== 0 || bytes.length < registryByteCount) return attempt(0);
    try { return attempt(registryByteCount); } catch { return attempt(0); }
}

const fullName = (name, space) => name.includes('.') || !space ? name : `${space}.${name}`;

function collect(schema, space, names) {
    if (Array.isArray(schema)) return schema.forEach((item) => collect(item, space, names));
    if (schema === null || typeof schema !== 'object') return;
    if (schema.name && ['record', 'enum', 'fixed', 'error'].includes(schema.type)) {
        const name = fullName(schema.name, schema.namespace ?? space);
        space = name.includes('.') ? name.slice(0, name.lastIndexOf('.')) : '';
        names.set(name, { schema, space });
    }
    if (typeof schema.type === 'object') collect(schema.type, space, names);
    for (const part of [schema.items, schema.values]) collect(part, space, names);
    for (const field of schema.fields ?? []) collect(field.type, space, names);
}

function avroValue(schema, reader, names, space, depth) {
    if (depth > deepest) throw new Error('The data are nested too deeply.');
    if (Array.isArray(schema)) {
        const index = Number(reader.zigzag());
        if (schema[index] === undefined) throw new Error(`The union has no type ${index}.`);
        return avroValue(schema[index], reader, names, space, depth + 1);
    }
    const type = typeof schema === 'string' ? schema : schema?.type;
    if (typeof type === 'object') return avroValue(type, reader, names, space, depth + 1);
    const next = (part, around = space) => avroValue(part, reader, names, around, depth + 1);
    const blocks = (add) => {
        for (let [total, count] = [0, 0]; ; ) {
            count = Number(reader.zigzag());
            if (count === 0) return;
            if (count < 0) { reader.zigzag(); count = -count; }
            total += count;
            if (total > mostItems) throw new Error('A list has too many items.');
            for (let item = 0; item < count; item += 1) add();
        }
    };
    switch (type) {
    case 'null': return null;
    case 'boolean': return reader.bytes[reader.take(1)] !== 0;
    case 'int': case 'long': return moment(small(reader.zigzag()), schema.logicalType);
    case 'float': return reader.view.getFloat32(reader.take(4), true);
    case 'double': return reader.view.getFloat64(reader.take(8), true);
    case 'bytes': return decimal(reader.slice(Number(reader.zigzag())), schema);
    case 'string': return reader.text(Number(reader.zigzag()));
    case 'fixed': return decimal(reader.slice(schema.size), schema);
    case 'enum': return schema.symbols[Number(reader.zigzag())] ?? null;
    case 'array': {
        const items = [];
        blocks(() => items.push(next(schema.items)));
        return items;
    }
    case 'map': {
        const entries = [];
        blocks(() => entries.push([reader.text(Number(reader.zigzag())), next(schema.values)]));
        return Object.fromEntries(entries);
    }
    case 'record': case 'error': {
        const known = names.get(fullName(schema.name, schema.namespace ?? space));
        return Object.fromEntries(schema.fields.map((field) => [field.name, next(field.type, known?.space)]));
    }
    default: {
        const known = names.get(fullName(String(type), space)) ?? names.get(String(type));
        if (!known) throw new Error(`The schema has no type ${type}.`);
        return avroValue(known.schema, reader, names, known.space, depth + 1);
    }
    }
}

function moment(value, logicalType) {
    const milliseconds = { date: 86400000, 'timestamp-millis': 1, 'timestamp-micros': 0.001 }[logicalType];
    if (!milliseconds) return value;
    const date = new Date(Number(value) * milliseconds);
    if (Number.isNaN(date.getTime())) return value;
    return logicalType === 'date' ? date.toISOString().slice(0, 10) : date.toISOString();
}

function decimal(bytes, schema) {
    if (schema.logicalType !== 'decimal') return bytes;
    let value = 0n;
    for (const byte of bytes) value = value << 8n | BigInt(byte);
    value = BigInt.asIntN(bytes.length * 8, value);
    const scale = schema.scale ?? 0;
    const digits = String(value < 0n ? -value : value).padStart(scale + 1, '0');
    const split = digits.length - scale;
    return (value < 0n ? '-' : '') + digits.slice(0, split) + (scale ? '.' + digits.slice(split) : '');
}
