// The documents of /v1 under the names that the page uses. Times are RFC 3339 texts.
import * as api from './openapi';

export type * from './openapi';

export type Scope = api.Whoami['scope'];
/** What decides who may lift a block. */
export interface Liftable {
  reason: string;
  target?: api.Target | undefined;
  by_support?: boolean | undefined;
}
/** What a page needs. 'infrastructure' is for all who read what a viewer reads, except support. */
export type PageScope = Scope | 'infrastructure';
export type VMState = api.VM['state'];
export type MigrationPhase = api.Migration['phase'];
export type Move = api.VMMove;
export type SearchResult = api.Found;
export type Placement = api.AppPlace;
export type ProtectedEntry = api.Guard;

/** What a policy did or proposes about an incident. */
export type PolicyResponse = api.ListedAnswer;
export type PolicyResponses = api.Answers;

/** An event of /v1/events. */
export type FleetEvent = api.Event;

/** A VM from a list, or from /v1/vms/ID, which has more fields. */
export type VM = api.VM & Partial<Omit<api.VMDetail, keyof api.VM>>;

export const kinds = api.blockRequestKindValues;
export type Kind = (typeof kinds)[number];
export type Shape = api.Effect['shape'];
export type Direction = NonNullable<api.BlockRequest['direction']>;

export interface Page<T> {
  items: T[];
  next: string | null;
  total?: number;
}
