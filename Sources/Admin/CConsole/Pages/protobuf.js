// Protocol Buffers: fields with numbers, whose names and types are in a .proto file.

import { Reader, deepest, registryByteCount, small, textOfBytes } from './bytes.js';

const scalars = {
    int32: (reader) => Number(BigInt.asIntN(32, reader.varint())), uint32: (reader) => small(reader.varint()),
    int64: (reader) => small(BigInt.asIntN(64, reader.varint())), uint64: (reader) => small(reader.varint()),
    sint32: (reader) => small(reader.zigzag()), sint64: (reader) => small(reader.zigzag()),
    bool: (reader) => reader.varint() !== 0n,
    fixed32: (reader) => reader.view.getUint32(reader.take(4), true),
    sfixed32: (reader) => reader.view.getInt32(reader.take(4), true),
    float: (reader) => reader.view.getFloat32(reader.take(4), true),
    fixed64: (reader) => small(reader.view.getBigUint64(reader.take(8), true)),
    sfixed64: (reader) => small(reader.view.getBigInt64(reader.take(8), true)),
    double: (reader) => reader.view.getFloat64(reader.take(8), true),
};

// Reads the messages and enums of a .proto file. The first message is the one of the data.
function parseProto(source) {
    const tokens = source.replace(/\/\/.*|\/\*[\s\S]*?\*\//g, ' ')
        .match(/"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[\w.]+|-?\d+|[^\s\w]/g) ?? [];
    const types = new Map();
    let place = 0;
    const skip = () => {
        for (let depth = 0; place < tokens.length; ) {
            const token = tokens[place++];
            if (token === '{' || token === '[') depth += 1;
            if (token === '}' || token === ']') depth -= 1;
            if (depth === 0 && (token === ';' || token === '}')) return;
        }
    };
    const entry = (add) => {
        const [name, equals, number] = [tokens[place++], tokens[place++], Number(tokens[place++])];
        if (equals !== '=' || !Number.isInteger(number)) throw new Error(`The schema has no number for ${name}.`);
        add(name, number);
        skip();
    };
    const body = (scope, fields, numbers) => {
        while (place < tokens.length && tokens[place] !== '}') {
            const token = tokens[place];
            if (token === 'message' || token === 'enum') {
                place += 1;
                declare(token, scope);
            } else if (token === 'oneof') {
                place += 3;
                body(scope, fields, null);
            } else if (['option', 'reserved', 'extensions', 'extend', ';'].includes(token)) {
                skip();
            } else if (numbers) {
                entry((name, number) => numbers.set(number, name));
            } else {
                const isRepeated = token === 'repeated';
                if (['repeated', 'optional', 'required'].includes(token)) place += 1;
                let type = tokens[place++];
                let mapped = null;
                if (type === 'map' && tokens[place] === '<') {
                    mapped = [tokens[place + 1], tokens[place + 3]];
                    type = 'map';
                    place += 5;
                }
                entry((name, number) => fields.set(number, { name, type, mapped, isRepeated, scope }));
            }
        }
        place += 1;
    };
    const declare = (kind, scope) => {
        const name = scope + tokens[place];
        place += 2;
        const [fields, numbers] = [new Map(), kind === 'enum' ? new Map() : null];
        types.set(name, { name, fields, numbers });
        body(name + '.', fields, numbers);
    };
    while (place < tokens.length) {
        const token = tokens[place];
        if (token === 'message' || token === 'enum') {
            place += 1;
            declare(token, '');
        } else {
            skip();
        }
    }
    const root = [...types.values()].find((type) => !type.numbers);
    if (!root) throw new Error('The schema has no message.');
    return { types, root };
}

export function decodeProtobuf(bytes, schema) {
    const { types, root } = schema.trim() ? parseProto(schema) : { types: new Map(), root: null };
    const attempt = (start) => message(new Reader(bytes.subarray(start)), root, types, 0);
    // Data never begin with a zero, which would be the field 0. After the ID come the indexes of the message.
    if (bytes[0] !== 0 || bytes.length <= registryByteCount) return attempt(0);
    const reader = new Reader(bytes.subarray(registryByteCount));
    for (let left = reader.zigzag(); left > 0n; left -= 1n) reader.zigzag();
    return attempt(registryByteCount + reader.position);
}

// Looks a type up from the inside to the outside, as protoc does.
function lookUp(name, scope, types) {
    name = name.replace(/^\./, '');
    for (let around = scope; ; around = around.replace(/[^.]*\.$/, '')) {
        const found = types.get(around + name);
        if (found) return found;
        if (!around) break;
    }
    // The package of the file is not part of the names here.
    return types.get(name.slice(name.lastIndexOf('.') + 1));
}

function message(reader, type, types, depth) {
    if (depth > deepest) throw new Error('The data are nested too deeply.');
    const result = Object.create(null);
    while (!reader.isAtEnd) {
        const key = Number(reader.varint());
        const [number, wire] = [Math.floor(key / 8), key % 8];
        if (number === 0) throw new Error('The data are no Protobuf message.');
        const field = type?.fields.get(number);
        const name = field?.name ?? String(number);
        const value = field ? fieldValue(reader, wire, field, types, depth) : unknownValue(reader, wire);
        if (field?.mapped) Object.assign(result[name] ??= Object.create(null), value);
        else if (field?.isRepeated) (result[name] ??= []).push(...(Array.isArray(value) ? value : [value]));
        else if (!field && name in result) result[name] = [].concat(result[name], [value]);
        else result[name] = value;
    }
    return result;
}

function unknownValue(reader, wire) {
    switch (wire) {
    case 0: return small(reader.varint());
    case 1: return scalars.fixed64(reader);
    case 2: return reader.text(Number(reader.varint()));
    case 5: return scalars.fixed32(reader);
    default: throw new Error(`The data have a field of the unknown kind ${wire}.`);
    }
}

function fieldValue(reader, wire, field, types, depth) {
    const scalar = scalars[field.type];
    const known = scalar ? null : lookUp(field.type, field.scope, types);
    const number = scalar ?? (known?.numbers
        && ((from) => { const value = scalars.int32(from); return known.numbers.get(value) ?? value; }));
    if (number) {
        if (wire !== 2) return number(reader);
        // Several numbers, packed.
        const packed = new Reader(reader.slice(Number(reader.varint())));
        const values = [];
        while (!packed.isAtEnd) values.push(number(packed));
        return values;
    }
    if (wire !== 2) return unknownValue(reader, wire);
    const bytes = reader.slice(Number(reader.varint()));
    if (field.type === 'string') return textOfBytes(bytes) ?? bytes;
    if (field.type === 'bytes') return bytes;
    if (field.mapped) {
        const [key, value] = field.mapped;
        const pair = { fields: new Map([
            [1, { name: 'key', type: key, scope: field.scope }],
            [2, { name: 'value', type: value, scope: field.scope }],
        ]) };
        const found = message(new Reader(bytes), pair, types, depth + 1);
        return { [found.key ?? '']: found.value ?? null };
    }
    if (!known) throw new Error(`The schema has no type ${field.type}.`);
    return message(new Reader(bytes), known, types, depth + 1);
}
