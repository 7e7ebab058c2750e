// What the user may do. Pages use it to leave out controls; the broker checks every request itself.

import { get, query } from './api.js';
import { h, note } from './elements.js';

/* Resolves with may(operation, resource). The resource is 'cluster', 'someTopic', or the 'topic', 'group' or
   'transactionalId' with this name. Without an answer everything is offered, and the page reports what fails. */
export async function permissionsOn(name, signal) {
    const answer = await get(`/api/v1/permissions${query({ name })}`, signal).catch(() => null);
    return (operation, resource = 'cluster') => answer?.[resource]?.includes(operation) ?? true;
}

// Takes the place of a page or tab that was opened by a link, and that the user may not see.
export const missingPermission = (operation, resource = 'cluster') => h('ul.notes', note('advice',
    `This page needs the permission ${operation} on the ${resource}.`, 'An administrator can grant it with dmq acl add.'));
