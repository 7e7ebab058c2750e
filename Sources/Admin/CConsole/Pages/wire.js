// Protobuf without a schema: fields by their numbers. The node decodes everything that has a schema.

import { hexOfBytes, textOfBytes } from './bytes.js';

class Reader {
    constructor(bytes) {
        this.bytes = bytes;
        this.position = 0;
    }

    take(count) {
        const start = this.position;
        this.position += count;
        if (this.position > this.bytes.length) throw new Error(`The data end within a value, at byte ${start}.`);
        return this.bytes.subarray(start, this.position);
    }

    varint() {
        for (let [result, shift] = [0n, 0n]; shift < 64n; shift += 7n) {
            const [byte] = this.take(1);
            result |= BigInt(byte & 0x7f) << shift;
            if (byte < 0x80) return BigInt.asUintN(64, result);
        }
        throw new Error(`A number is too long, at byte ${this.position}.`);
    }

    fixed(count) { return this.take(count).reduceRight((result, byte) => result << 8n | BigInt(byte), 0n); }

    json(wireType) {
        if (wireType === 0) return String(this.varint());
        if (wireType === 1) return String(this.fixed(8));
        if (wireType === 5) return String(this.fixed(4));
        if (wireType !== 2) throw new Error(`The data have a field of the unknown kind ${wireType}.`);
        const bytes = this.take(Number(this.varint()));
        return JSON.stringify(textOfBytes(bytes) ?? hexOfBytes(bytes));
    }
}

// The JSON text of a payload that begins with message indexes.
export function numberedFields(payload) {
    const reader = new Reader(payload);
    for (let left = reader.varint() >> 1n; left > 0n; left -= 1n) reader.varint();
    const fields = new Map();
    while (reader.position < payload.length) {
        const tag = reader.varint();
        const number = tag >> 3n;
        if (number === 0n) throw new Error('The data are no Protobuf message.');
        if (!fields.has(number)) fields.set(number, []);
        fields.get(number).push(reader.json(Number(tag & 7n)));
    }
    const entries = [...fields].map(([number, values]) =>
        `"${number}":${values.length > 1 ? `[${values.join(',')}]` : values[0]}`);
    return `{${entries.join(',')}}`;
}
