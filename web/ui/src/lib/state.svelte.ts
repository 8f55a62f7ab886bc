import { profiles } from './accountNames.svelte';
import { Again } from './again';
import { answer, ApiError, get, path, pause, send, whenUnauthorized } from './api';
import { EventStream, type Link } from './events';
import { Reader } from './reader';
import type { Block, Due, FleetEvent, Node, Page, Receipt, Liftable, PageScope, Scope, Standing, Status, VM, Whoami } from './types';

/** With more VMs than this, the live state has none of them, and the overview reads their short form. */
export const maxDrawn = 3_000;
const maxInFlight = 12;
/** The shortest time between two updates of the page, in ms. */
const flushMs = 250;

/** A change of a block that some kernels do not have yet. */
export interface InFlight {
  block: Block;
  /** Value of performance.now() when the page first saw it. */
  seen: number;
}

type Login = 'unknown' | 'out' | 'setup' | 'in';

/**
 * The present state of the fleet, of which the page has one object. It reads everything once and then follows the events. Changes are
 * collected and shown together in an animation frame.
 */
class FleetStore {
  login = $state<Login>('unknown');
  who = $state.raw<Whoami | null>(null);
  /** The actor whose pages and half-filled forms exist. They outlast the session, until a logout or the login of somebody else. */
  pageOwner = $state('');
  link = $state<Link>('connecting');
  /** Why the link was lost. */
  linkError = $state('');
  /** Value of Date.now() when this node last sent something. */
  heardAt = $state(Date.now());
  status = $state.raw<Status | null>(null);
  nodes = $state.raw<Node[]>([]);
  /** Nodes that are no longer members are left out. */
  members = $derived(this.nodes.filter((n) => n.state !== 'retired'));
  /** All VMs, if there are at most maxDrawn of them. */
  vms = $state.raw<Map<string, VM>>(new Map());
  drawn = $state(false);
  inFlight = $state.raw<InFlight[]>([]);
  due = $state.raw<Due[]>([]);
  /**
   * Each number grows with the events of its kind, and pages then read again what they show. standing grows when the stream reports changes
   * of nodes, and reset when everything must be read again. Bans of outside addresses count only in bans, because they can arrive every
   * second; all other events also count in others. roles grows when a node's health or role changes.
   */
  rev = $state({
    blocks: 0, bans: 0, others: 0, vms: 0, nodes: 0, standing: 0, roles: 0, lists: 0, access: 0, protected: 0, settings: 0, objects: 0,
    reset: 0,
  });
  /**
   * Why the page has read everything again, until the user closes the message. restored: the fleet has another epoch. gap: the node no
   * longer had all events.
   */
  restarted = $state<'' | 'restored' | 'gap'>('');
  epoch = $state(0);
  loadError = $state.raw<ApiError | null>(null);
  loaded = $state(false);

  private stop: AbortController | null = null;
  /** Resolves at the next login, with true if the user is the page's owner. */
  private nextLogin: Promise<boolean> | null = null;
  private resolveLogin: (sameUser: boolean) => void = () => {};
  private queue: FleetEvent[] = [];
  private frame = 0;
  private flushTimer = 0;
  private flushed = -flushMs;
  /** Events of VMs that came during the present reading, whose answer may be older than they are. null: nothing is being read. */
  private meanwhile: FleetEvent[] | null = null;
  /** The pages must read their data again, too. */
  private pagesToo = false;
  /** Ids of the nodes whose kernels were behind at their last report. */
  private lagging: string[] = [];
  /** What the stream last said about each node's health, by id. */
  private readonly health = new Map<string, string>();
  private readonly picture = new Reader({
    read: () => this.readPicture(),
    current: () => {
      if (!this.pagesToo) return;
      this.pagesToo = false;
      this.rev.blocks++;
      this.rev.vms++;
      this.rev.nodes++;
      this.rev.lists++;
    },
    failed: (e) => {
      this.meanwhile = null;
      this.loadError = e as ApiError;
    },
  });
  /** Log index of the last event that was shown. */
  private shown = 0;

  /** The log index of some seconds ago, which all kernels should have by now. */
  steady = $state(0);
  private indexes: [at: number, index: number][] = [];

  constructor() {
    setInterval(() => this.settle(), 1_000);
    whenUnauthorized(() => this.sessionEnded());
  }

  /** Finds out whether the user is logged in and, if so, begins to follow the fleet. */
  async begin(): Promise<void> {
    try {
      const who = await get<Whoami>('/v1/whoami');
      if (who.actor !== this.pageOwner) this.loggedOut();
      this.who = who;
      if (who.setup) {
        this.login = 'setup';
        return;
      }
      this.login = 'in';
      this.pageOwner = who.actor;
      this.follow();
      if (this.nextLogin) profiles.revision++;
      if (this.nextLogin) for (const kind of ['access', 'protected', 'settings', 'objects'] as const) this.rev[kind]++; // events were missed
      this.resolveLogin(true);
      this.nextLogin = null;
    } catch (e) {
      if (e instanceof ApiError && e.status === 401) this.login = 'out';
      else this.loadError = e as ApiError;
    }
  }

  /** Stops following the fleet, and keeps the page. */
  private sessionEnded(): Promise<boolean> {
    this.stop?.abort();
    this.stop = null;
    this.picture.stop();
    this.login = 'out';
    this.link = 'connecting';
    if (!this.pageOwner) return Promise.resolve(false);
    return (this.nextLogin ??= new Promise((resolve) => (this.resolveLogin = resolve)));
  }

  /** Discards the page, with all its forms. */
  loggedOut(): void {
    this.pageOwner = '';
    void this.sessionEnded();
    this.resolveLogin(false);
    this.nextLogin = null;
    this.who = null;
    this.loaded = false;
    this.vms = new Map();
    this.inFlight = [];
    this.status = null;
    this.nodes = [];
    this.due = [];
  }

  private follow(): void {
    this.stop?.abort();
    const ctl = (this.stop = new AbortController());
    if (!this.sees('viewer')) {
      this.link = 'live';
      this.loaded = true;
      return; // billing: no events
    }
    const stream: EventStream = new EventStream({
      events: (batch) => {
        this.heard();
        this.queue.push(...batch);
        this.schedule();
      },
      standing: (s) => this.stand(s),
      reset: (index, restored) => {
        this.shown = 0;
        if (restored) {
          // The restore has undone the latest events, and their log indexes and ids may now belong to others.
          this.queue = [];
          this.inFlight = [];
        }
        if (restored || !this.restarted) this.restarted = restored ? 'restored' : 'gap';
        this.rev.reset++;
        this.readAll(index);
      },
      link: (state, error) => {
        if (state === 'live') {
          this.heard();
          if (!this.loaded || this.link !== 'live') this.readAll(stream.lastIndex ?? 0);
        }
        if (state !== 'connecting' || this.link !== 'lost') this.link = state;
        this.linkError = error ?? '';
      },
      unauthorized: () => void this.begin(),
    });
    void this.listen(stream, ctl.signal);
    void this.poll(ctl.signal);
  }

  /** Starts the stream at the node's present log index. */
  private async listen(stream: EventStream, signal: AbortSignal): Promise<void> {
    try {
      const s = await get<Status>('/v1/status', undefined, { signal });
      this.status = s;
      stream.lastIndex = s.index;
    } catch {
      // Then the stream starts at the present.
    }
    await stream.run(signal);
  }

  private heard(): void {
    this.heardAt = Date.now();
  }

  /**
   * Reads the status every 5 s, because no event has its counts and problems. Every 30 s it reads the nodes too, because the stream has
   * only some of their fields.
   */
  private async poll(signal: AbortSignal): Promise<void> {
    for (let round = 1; !signal.aborted; round++) {
      await pause(5_000, signal);
      if (document.hidden || this.link !== 'live' || signal.aborted) continue;
      await (round % 6 ? this.readStatus() : this.readStanding());
    }
  }

  private async readStatus(): Promise<void> {
    try {
      this.status = await get<Status>('/v1/status');
      this.heard();
    } catch {
      // The next round reads it again.
    }
  }

  async readStanding(): Promise<void> {
    try {
      await this.readNode();
    } catch {
      // If the node is gone, the event stream ends, too. Otherwise the next round reads it again.
    }
  }

  private async readNode(): Promise<void> {
    const [status, nodes] = await Promise.all([get<Status>('/v1/status'), this.readNodes()]);
    this.status = status;
    this.nodes = nodes;
    this.heard();
  }

  private async readNodes(): Promise<Node[]> {
    return (await readPages<Node>('/v1/nodes', {}, 5_000)).items;
  }

  /** Reads everything again, until the answers are at least of this log index. Then the pages read their data again, too. */
  readAll(index = this.picture.wanted): void {
    this.pagesToo = true;
    this.picture.anew(index);
  }

  /** Reads what a block changes: the counts, the schedule, and which VMs are blocked. Returns the log index of the oldest answer. */
  private async readPicture(): Promise<number> {
    const meanwhile: FleetEvent[] = (this.meanwhile = []);
    const shown = this.shown;
    const tooMany = (this.status?.counts.vms ?? 0) > maxDrawn; // then one VM is enough to learn the total
    const [vms, due] = await Promise.all([
      readPages<VM>('/v1/vms', {}, tooMany ? 1 : maxDrawn, (total) => total > maxDrawn),
      readPages<Due>('/v1/schedule', { ban: false }, 50),
      this.pagesToo ? this.readNode() : this.readStatus(),
    ]);
    const drawn = !vms.next;
    const index = Math.min(vms.index, due.index);
    this.loadError = null;
    this.meanwhile = null;
    // An answer that is older than what the page showed when it asked is ignored. Otherwise it is shown, with the events that have come
    // since.
    if (this.login !== 'in' || (this.loaded && index < shown)) return index;
    this.due = due.items;
    this.drawn = drawn;
    if (drawn) {
      const newest = new Map(vms.items.map((v) => [v.id, v]));
      for (const e of meanwhile) {
        if (!e.vm || e.index <= index) continue;
        if (e.type === 'vm.forgotten' || e.vm.archived_at) newest.delete(e.vm.id);
        else newest.set(e.vm.id, e.vm);
      }
      this.vms = newest;
    }
    this.loaded = true;
    return index;
  }

  private stand(s: Standing): void {
    this.heard();
    if (s.epoch !== undefined) this.epoch = s.epoch;
    if (this.status) {
      this.status = {
        ...this.status, node: s.node, leader: s.leader, quorum: s.quorum, caught_up: s.caught_up, age_ms: s.age_ms,
        index: Math.max(s.index, this.status.index), commit_index: s.commit_index ?? this.status.commit_index, term: s.term ?? this.status.term,
      };
    }
    if (!s.nodes?.length) return;
    this.rev.standing++;
    const news = new Map(s.nodes.map((n) => [n.id, n]));
    this.nodes = this.nodes.map((n) => {
      const x = news.get(n.id);
      if (!x) return n;
      if (x.healthy !== n.healthy) this.reread.soon(); // the stream does not say when the node was last heard
      const { alive, ...rest } = x;
      const merged = { ...n, ...rest };
      if (alive === false) merged.healthy = false;
      if (merged.leader) merged.role = 'leader';
      else merged.role = merged.voter ? 'voter' : 'follower';
      if (merged.role !== n.role || merged.healthy !== n.healthy) this.rev.roles++;
      return merged;
    });
    const known = new Set(this.nodes.map((n) => n.id));
    if (s.nodes.some((n) => !known.has(n.id))) void this.readStanding();
    this.rereadAfterCatchUp();
    this.rereadAfterHealthChange(s.nodes);
    this.landed();
  }

  /** The verdicts on a node's VMs change when it fails or returns, although no VM or block does. */
  private rereadAfterHealthChange(nodes: NonNullable<Standing['nodes']>): void {
    let changed = false;
    for (const n of nodes) {
      const now = `${n.alive} ${n.healthy}`;
      changed ||= (this.health.get(n.id) ?? now) !== now;
      this.health.set(n.id, now);
    }
    if (changed) this.rereadVerdicts.soon();
  }

  /** No event says that a node has caught up, and until then the blocks of its VMs are shown as not in force. */
  private rereadAfterCatchUp(): void {
    const lagging = new Set(this.nodes.filter((n) => this.late(n) > 0).map((n) => n.id));
    const caughtUp = this.lagging.some((id) => !lagging.has(id));
    this.lagging = [...lagging];
    if (!caughtUp) return;
    this.rev.vms++;
    if ([...this.vms.values()].some((v) => v.restriction.not_in_force)) this.picture.anew(this.picture.wanted);
  }

  /** Shows changes in the next animation frame, but at most every 250 ms. */
  private schedule(): void {
    // A hidden page has no frames, but its events must not pile up.
    if (document.hidden && this.queue.length > 500) this.flush();
    if (this.frame || this.flushTimer) return;
    this.flushTimer = window.setTimeout(() => {
      this.flushTimer = 0;
      this.frame = requestAnimationFrame(() => this.flush());
    }, Math.max(0, this.flushed + flushMs - performance.now()));
  }

  private flush(): void {
    cancelAnimationFrame(this.frame);
    clearTimeout(this.flushTimer);
    this.frame = this.flushTimer = 0;
    this.flushed = performance.now();
    const batch = this.queue;
    this.queue = [];
    if (!batch.length) return;
    let vms: Map<string, VM> | null = null;
    let flight: InFlight[] | null = null;
    let nodes = false;
    for (const e of batch) {
      this.shown = Math.max(this.shown, e.index);
      if (e.outside_ban) {
        this.rev.bans++;
        continue;
      }
      this.rev.others++;
      if (e.vm) {
        this.rev.vms++;
        this.reread.soon();
        this.meanwhile?.push(e);
        if (this.drawn) {
          vms ??= new Map(this.vms);
          if (e.type === 'vm.forgotten' || e.vm.archived_at) vms.delete(e.vm.id);
          else vms.set(e.vm.id, e.vm);
        } else this.picture.want(e.index);
      }
      if (e.block) {
        this.rev.blocks++;
        this.picture.want(e.index);
        flight = (flight ?? this.inFlight).filter((f) => f.block.id !== e.block!.id);
        if (e.block.state !== 'pending') flight.push({ block: e.block, seen: performance.now() });
        flight = flight.slice(-maxInFlight); // here and not after the loop: each event searches this list
      }
      if (e.node || e.fleet) nodes = true;
      if (e.list) {
        this.rev.lists++;
        this.picture.want(e.index);
      }
      if (e.object?.kind === 'account-profile') profiles.revision++;
      if (e.guard) this.rev.protected++;
      if (e.settings || e.object?.kind === 'required-codes') this.rev.settings++;
      if (e.object || e.exemption) this.rev.objects++;
      if (e.token || e.user || e.session || e.join_token) this.rev.access++;
    }
    const last = batch[batch.length - 1]!;
    if (vms) this.vms = vms;
    if (flight) this.inFlight = flight;
    if (nodes) {
      this.rev.nodes++;
      void this.readStanding();
    }
    if (this.status && last.index > this.status.index) this.status = { ...this.status, index: last.index };
    this.landed();
  }

  /** Reads the nodes again, because events do not say how many VMs a node has and when it was last heard. */
  private readonly reread = new Again(() => this.readStanding(), 5_000);

  /** Has a pause, so that a node whose health flaps does not keep the page reading. */
  private readonly rereadVerdicts = new Again(async () => this.readAll(), 2_000);

  /** Removes changes from inFlight that all nodes have in their kernels. Each is shown for at least 4 s. */
  private landed(): void {
    if (!this.inFlight.length) return;
    const now = performance.now();
    const left = this.inFlight.filter((f) => this.missing(f.block).length > 0 || now - f.seen < 4_000);
    if (left.length !== this.inFlight.length) this.inFlight = left;
  }

  /** Computes steady. Nodes report only once a second which changes their kernels have, so newer changes do not count as late. */
  private settle(): void {
    const now = performance.now();
    this.indexes.push([now, this.status?.index ?? 0]);
    // The nodes of a large fleet are asked less often, so 10 ms are added for each node.
    const then = now - 3_000 - 10 * this.nodes.length;
    while (this.indexes.length > 1 && this.indexes[1]![0] <= then) this.indexes.shift();
    const steady = this.indexes[0]![0] <= then ? this.indexes[0]![1] : 0;
    if (steady !== this.steady) this.steady = steady;
    this.landed();
  }

  nodeName(id: string): string {
    return this.nodes.find((n) => n.id === id)?.name || id;
  }

  /** Returns how many log entries a node's kernel is behind. */
  late(n: Node): number {
    return Math.max(0, this.steady - n.enforced_index);
  }

  /** Updates the nodes from receipts, which may be newer than what the nodes have reported. */
  receipts(rs: Receipt[]): void {
    const at = new Map(rs.map((r) => [r.node, r.index]));
    if (!this.nodes.some((n) => (at.get(n.id) ?? 0) > n.enforced_index)) return;
    this.nodes = this.nodes.map((n) => ((at.get(n.id) ?? 0) > n.enforced_index ? { ...n, enforced_index: at.get(n.id)! } : n));
    this.landed();
  }

  /** Nodes that do not have the block's last change in their kernel, as far as we know. */
  missing(b: Block): Node[] {
    return this.members.filter((n) => n.enforced_index < b.index);
  }

  sees(scope: PageScope): boolean {
    const have = this.who?.scope;
    switch (scope) {
      case 'admin':
        return have === 'admin';
      case 'operator':
        return have === 'admin' || have === 'operator';
      case 'support':
        return have === 'support' || this.sees('operator');
      case 'viewer':
        return have === 'support' || this.sees('infrastructure');
      case 'billing':
        return have === 'admin' || have === 'operator' || have === 'billing';
      case 'auditor':
        return have === 'admin' || have === 'auditor';
      case 'metrics':
        return !!have; // what everybody may do
      default:
        return have === 'admin' || have === 'operator' || have === 'auditor' || have === 'viewer';
    }
  }

  /** The scope that the user needs to set blocks. */
  get blockScope(): Scope {
    return this.who?.scope === 'billing' ? 'billing' : 'operator';
  }

  /** Returns the scope that the user needs to lift or change a block with this reason. */
  liftScope(reason: string | undefined): Scope {
    return reason === 'unpaid' ? this.blockScope : 'operator';
  }

  /** Whether the user has the role support, whose forms have fewer choices. */
  get isSupport(): boolean {
    return this.who?.scope === 'support';
  }

  /** The scope that the user needs for what both billing and support may do. */
  get ticketScope(): Scope {
    return this.isSupport ? 'support' : this.blockScope;
  }

  /** Like liftScope, but only for lifting, which support may do for some blocks. */
  unblockScope({ reason, target, by_support }: Liftable): Scope {
    const ofCustomer = !!(target?.vm ?? target?.account) && ['unpaid', 'abuse'].includes(reason);
    return this.isSupport && (ofCustomer || by_support) ? 'support' : this.liftScope(reason);
  }

  /** Whether writes can work now. */
  get writable(): boolean {
    if (!this.sees('viewer')) return true;
    return this.link !== 'lost' && (this.status?.quorum ?? true);
  }
}

/** Items of some pages. */
export interface Items<T> extends Page<T> {
  /** Log index of the oldest page. */
  index: number;
}

/** Reads pages until the list ends, there are max items, or enough returns true for the total number of items. */
export async function readPages<T>(p: string, query: Record<string, string | number | boolean | undefined>, max: number, enough?: (total: number) => boolean): Promise<Items<T>> {
  const out: Items<T> = { items: [], next: null, index: Infinity };
  for (;;) {
    const { data, index } = await answer<Page<T>>(p, { query: { ...query, limit: Math.min(1000, max), cursor: out.next ?? undefined } });
    out.index = Math.min(out.index, index);
    out.items.push(...data.items);
    out.next = data.next;
    if (data.total !== undefined) out.total = data.total;
    if (!data.next || out.items.length >= max || enough?.(data.total ?? 0)) return out;
  }
}

/** Reads all pages of a list. */
export async function readAllPages<T>(p: string, query: Parameters<typeof readPages>[1] = {}): Promise<T[]> {
  return (await readPages<T>(p, query, Infinity)).items;
}

export const fleet = new FleetStore();

export async function logout(everywhere: boolean): Promise<void> {
  try {
    await send('POST', path('logout'), undefined, { query: { everywhere: everywhere || undefined } });
  } catch (e) {
    if (fleet.login === 'out') fleet.loggedOut(); // the session had ended already, and the user wants no draft kept
    throw e;
  }
  fleet.loggedOut();
}
