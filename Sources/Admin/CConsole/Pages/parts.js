// Keys, values and headers in the form that records have in the REST interface.

import { base64OfBytes } from './bytes.js';
import { bytesOfBase64, bytesOfText } from './decoders.js';

export const partNames = ['key', 'value'];
export const schemaHeaderName = (part) => `__${part}_schema_id`;

// The bytes of the key or value of a record or header; null if there is none.
export const bytesOf = (record, name) => record[`${name}Base64`] != null
    ? bytesOfBase64(record[`${name}Base64`]) : record[name] == null ? null : bytesOfText(record[name]);

export const fieldsOfBytes = (name, bytes) => bytes ? { [`${name}Base64`]: base64OfBytes(bytes) } : { [name]: null };

// Only the fields with the bytes, so that the node has no schema to look up.
export const storedFields = (record, name) => ({ [name]: record[name], [`${name}Base64`]: record[`${name}Base64`] });
export const storedRecord = (record) =>
    ({ ...storedFields(record, 'key'), ...storedFields(record, 'value'), headers: record.headers });

// The JSON of a part. A Long can begin like an ID and fit that schema by chance; the node then names no GUID.
export const decodedJSON = (record, name) =>
    !record[`${name}Schema`]?.guid && bytesOf(record, name)?.length === 8 ? null : record[`${name}Decoded`]?.json;

export const lastHeader = (record, name) => record.headers.findLast(({ key }) => key === name);

export function framedValue(record) {
    const header = lastHeader(record, schemaHeaderName('value'));
    return { bytes: bytesOf(record, 'value'), header: header && bytesOf(header, 'value') };
}
