// Reads values from bytes, as Avro and Protocol Buffers write them.

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

// Null where the bytes are not UTF-8.
export function textOfBytes(bytes) {
    try { return strict.decode(bytes); } catch { return null; }
}

export class Reader {
    constructor(bytes) {
        this.bytes = bytes;
        this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
        this.position = 0;
    }

    get isAtEnd() { return this.position >= this.bytes.length; }

    take(count) {
        const start = this.position;
        if (count < 0 || start + count > this.bytes.length) {
            throw new Error(`The data end within a value, at byte ${start}.`);
        }
        this.position += count;
        return start;
    }

    slice(count) {
        const start = this.take(count);
        return this.bytes.subarray(start, start + count);
    }

    varint() {
        let [result, shift] = [0n, 0n];
        while (true) {
            const byte = this.bytes[this.take(1)];
            result |= BigInt(byte & 0x7f) << shift;
            if (byte < 0x80) return BigInt.asUintN(64, result);
            shift += 7n;
            if (shift > 63n) throw new Error(`A number is too long, at byte ${this.position}.`);
        }
    }

    zigzag() {
        const value = this.varint();
        return (value >> 1n) ^ -(value & 1n);
    }

    text(count) {
        const bytes = this.slice(count);
        return textOfBytes(bytes) ?? bytes;
    }
}

// Numbers that have all their digits as numbers, others as big integers.
export const small = (value) =>
    value >= Number.MIN_SAFE_INTEGER && value <= Number.MAX_SAFE_INTEGER ? Number(value) : value;

// What producers with a schema registry write before the data: a zero and the ID of the schema.
export const registryByteCount = 5;

// A bound for types that contain themselves.
export const deepest = 64;
