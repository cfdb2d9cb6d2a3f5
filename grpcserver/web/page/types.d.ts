// The responses that the page uses. /openapi.json explains their fields. IDs and tokens are strings
// here, because they have more digits than a number can hold.

interface Client {
  session: string;
  label?: string;
  client?: string;
}

interface Party extends Client {
  mode: "exclusive" | "shared";
  weight?: number;
  age_seconds: number;
  /** It matches the search. */
  found?: boolean;
}

interface Holder extends Party {
  token: string;
  slots?: number[];
  named_slots?: NamedSlot[];
  began?: string;
  value?: string;
  value_base64?: string;
  lease_seconds?: number;
  limit_seconds?: number;
  revoked?: boolean;
  kept?: boolean;
  expired?: boolean;
  exit_status?: number;
  failed_try_seconds?: number;
}

interface Waiter extends Party {
  timeout_seconds?: number;
  slots_below?: number;
  selector?: string;
  upgrade?: boolean;
  together?: number;
  blocked_by?: { obstacles: Obstacle[]; hidden?: boolean; truncated?: boolean };
}

interface Obstacle {
  lock: string;
  behind?: Waiter;
  holders: Holder[];
  unlisted_holders?: number;
  delay_seconds?: number;
  missing_slots?: number;
  missing_slots_ahead?: number;
  shortage?: Shortage;
  disabled_reasons?: string[];
  more_reasons?: boolean;
}

interface Shortage {
  selector?: string;
  slots_below?: number;
  needed: number;
  in_service: number;
  waiters: number;
  disabled: number[];
  disabled_names: string[];
  reasons?: string[];
  more_reasons?: boolean;
}

interface LockState {
  lock: string;
  holders: Holder[];
  waiters: Waiter[];
  unlisted_holders?: number;
  unlisted_waiters?: number;
  more?: boolean;
  permits?: number;
  taken?: number;
  delay_seconds?: number;
  pool?: Pool;
  /** When getLock read it, by the leader's clock. */
  now?: string;
}

interface Pool {
  pool: string;
  size: number;
  in_service: number;
  taken: number;
  held: number[];
  draining: number;
  waiters: number;
  exclusive?: boolean;
  blocked?: boolean;
  missing_slots?: number;
  shortages?: Shortage[];
  unlisted_shortages?: number;
  disabled: DisabledSlot[];
  disabled_reasons?: string[];
  more_reasons?: boolean;
  named?: boolean;
  /** Only in the list of pools. */
  inventory?: NamedSlot[];
  vacant?: number[];
}

interface NamedSlot {
  number: number;
  name: string;
  attributes: Record<string, string>;
  dirty: boolean;
}

interface DisabledSlot extends Reason {
  slot: number;
  reasons?: Reason[];
}

interface Reason {
  why?: string;
  by?: string;
  by_client?: string;
  since?: string;
}

type WorkerState = "working" | "standing_by" | "leaving" | "failing" | "unwell_failing" | "unwell_hung" | "silent";

interface Fleet {
  fleet: string;
  pool?: boolean;
  sick?: boolean;
  partitions: number;
  unowned: number;
  unhealthy: number;
  paused: number;
  hung_draining: number;
  states: { state: WorkerState; workers: number }[];
  crash_loops: { label: string; deaths: number; age_seconds: number }[];
}

interface FleetDetail extends Fleet {
  workers: FleetWorker[];
  unowned_slots: SlotSpan[];
  paused_slots: SlotSpan[];
  truncated?: boolean;
}

interface FleetWorker extends Client {
  state: WorkerState;
  age_seconds: number;
  copies?: number;
  partitions: FleetPartition[];
}

interface FleetPartition {
  number: number;
  name?: string;
  token: string;
  state: "healthy" | "revoked" | "hung" | "failing" | "worker_failing" | "worker_unwell" | "worker_silent";
  age_seconds: number;
  draining?: boolean;
}

interface SlotSpan {
  first: number;
  count: number;
  name?: string;
}

interface Session extends Client {
  holds: number;
  waits: number;
  /** This and the remaining fields are zero unless the caller may read all locks. */
  ttl_seconds: number;
  age_seconds: number;
  lease_seconds: number;
  revoked: boolean;
}

interface SessionLocks {
  session?: Session;
  holds: { lock: LockState; own: Holder }[];
  waits: { lock: LockState; own: Waiter; position?: number }[];
  more?: boolean;
  partial?: boolean;
}

interface EndedHold extends Client {
  lock: string;
  mode: string;
  token: string;
  slots?: number[];
  named_slots?: NamedSlot[];
  began?: string;
  ended?: string;
  freed?: string;
  held_seconds: number;
  waited_seconds: number;
  reason: string;
  explanation: string;
  given_up?: boolean;
  exit_status?: number;

  // The page adds these in the history of one lock.

  /** It still blocks the lock. */
  current?: boolean;
  /** On which side of the time in question it lies, unless it overlaps that. */
  side?: string;
  /** When it began, if that is not on record. */
  estimate?: number;
  /** What it held of a pool, if it has no slots. */
  extent?: string;
}

interface PastHolds {
  history: EndedHold[];
  next?: string;
  now: string;
}

interface Member {
  member: string;
  name?: string;
  address: string;
  leads: boolean;
  votes: boolean;
  works: boolean;
  silent_seconds?: number;
  version?: string;
  leaving?: boolean;
  disk_level?: number;
  disputed?: boolean;
  stalled_seconds?: number;
  lagging?: boolean;
  download?: { received_bytes: number; total_bytes: number };
}

interface Permitted {
  read: string[];
  revoke: string[];
  pools: string[];
}

interface BlockedWait {
  lock: string;
  waiter: Waiter;
  holder?: Holder;
  behind?: Waiter;
}

interface Overview {
  cluster_id: string;
  caller?: string;
  members: Member[];
  may: Permitted;
  counts: {
    locks: number;
    contended: number;
    waiters: number;
    pools: number;
    full_pools: number;
    blocked_pools?: number;
    stuck?: number;
    disabled_slots?: number;
    fleets?: number;
    sick_fleets?: number;
  };
  contended: LockState[];
  longest_queues?: LockState[];
  stuck?: { lock: string; holder: Holder }[];
  full_pools: Pool[];
  blocked_pools?: Pool[];
  pools_with_disabled?: Pool[];
  fleets?: Fleet[];
  stopped_fleets?: { fleet: string; age_seconds: number }[];
  deadlock?: { cycle: BlockedWait[]; doubt?: string; ends_in_seconds?: number; partial?: boolean };
  losses: (EndedHold & { age_seconds: number })[];
  partial?: boolean;
}

/** The response of each GET, by its path below /v1/. */
interface Responses {
  overview: Overview;
  locks: { locks: LockState[]; next?: string; now?: string };
  pools: { pools: Pool[]; next?: string };
  sessions: { sessions: Session[]; next?: string; partial?: boolean };
  fleets: { fleets: Fleet[]; next?: string };
  history: PastHolds;
  members: { members: Member[] };
  [path: `fleets/${string}`]: FleetDetail;
  [path: `sessions/${string}/locks`]: SessionLocks;
}

// The types that the modules share.

/** What an element can contain. Strings become text. false and undefined are left out. */
type Content = Node | string | false | undefined | Content[];

/** The view of one lock, pool, fleet or session. */
interface Detail {
  title: Content;
  actions: Content;
  body: Content;
}

interface Column<T> {
  title: string;
  show(item: T): Content;
  /** The value to sort by. Without it, the column cannot be sorted. */
  order?(item: T): string | number;
  /** The column is as narrow as its content, which does not wrap. */
  short?: boolean;
  /** A list leaves the column out while all its cells are empty. */
  optional?: boolean;
  /** The class of its cells. */
  kind?: string;
}

interface Rows<T> {
  items: T[];
  more: boolean;
  /** Draws what the search has found in other lists. */
  elsewhere?(): Content;
  partial?: boolean;
  /** Replaces the number of rows in the title. */
  extent?: string;
  /** Draws further buttons for the toolbar. */
  controls?(): Content;
  /** Draws what precedes the rows. */
  summary?(may: Permitted): Content;
  /** Replaces what usually follows the rows. */
  foot?(): Content;
  /** The next load continues this one. */
  unfinished?: boolean;
  reading?: Reading;
  /** The lock or device that a search of the history has turned out to name. */
  subject?: { text: string; lock: string; slot: string };
}

/** What a list has read of the history. */
interface Reading {
  source: string;
  lock?: LockState;
  past: PastHolds;
}

/** The parameters of a list's address that affect what it loads. */
interface Query {
  find: string;
  limit: number;
  waiters: boolean;
  lock?: string;
  slot?: string;
  at?: string;
  from?: string;
  sort?: string;
}

interface List<T> {
  title: string;
  /** What the search field takes. Without it, the field searches the locks. */
  hint?: string;
  empty: string;
  columns: Column<T>[];
  /** What it says if a search finds nothing. */
  unfound?: string;
  /** The optional parameters that its query has. */
  settings?: (keyof Query)[];
  load(query: Query, previous?: Rows<T>): Promise<Rows<T>>;
  key(item: T): string;
  /** The name by which rows are grouped. */
  name?(item: T): string;
  warn?(item: T): boolean;
}

/** A change that needs a confirmation. */
interface Action {
  title: Content;
  /** The text of the confirming button. */
  verb: string;
  dangerous?: boolean;
  /** What to act on. It comes before the effect, and its values are among those of the fields. */
  choices?: Content;
  fields: Content;
  /** Says who is affected. It is called again whenever a field changes. */
  effect(values: Record<string, string>): Content;
  /** Returns the message of success, or a further step. */
  run(values: Record<string, string>): Promise<string | Outcome | Action>;
}

interface Outcome {
  message: string;
  /** It stays until the user dismisses it. */
  lasting?: boolean;
}
