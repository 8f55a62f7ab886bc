import { t } from './i18n.svelte';
import { fleet } from './state.svelte';
import { TypedTime } from './typedTime.svelte';
import type { Block, Target, UnblockRequest } from './types';

/** The kind of a target from which a part can be unblocked; empty for a single VM or address. */
export function wideKind(target: Target): 'account' | 'list' | 'prefix' | '' {
  if (target.account) return 'account';
  if (target.list) return 'list';
  return target.prefix?.includes('/') ? 'prefix' : '';
}

/** Reads a text as an address or a network if it looks like one, and otherwise as a VM. */
export function partOf(text: string): Target {
  return /^(\d+(\.\d+){3}|[\da-f]*:[\da-f]*:[\da-f:.]*)(\/\d+)?$/i.test(text) ? { prefix: text } : { vm: text };
}

/** Why some blocks can't be lifted yet; empty once the user has typed the id of each that is on all VMs. */
export function missingConfirmation(blocks: Block[], typed: string): string {
  const ids = typed.toLowerCase().split(/[\s,]+/);
  return blocks.some((b) => b.target.all_vms && !ids.includes(b.id)) ? t().unblock.needConfirmation : '';
}

/** The choices in the dialog for unblocking. */
export class UnblockForm {
  when = $state<'now' | 'at' | 'grace'>('now');
  /** Unblock only the VM or address in part. */
  partial = $state(false);
  part = $state('');
  readonly at = new TypedTime();
  readonly until = new TypedTime({ text: '3d', through: true });

  /** Why the form can't be sent yet; empty if it can. */
  get problem(): string {
    if (this.partial && !this.part.trim()) return t().unblock.needPart;
    if (this.when === 'now') return '';
    const time = this.when === 'at' ? this.at : this.until;
    return time.problem || (time.at ? '' : t().unblock.needTime);
  }

  get request(): UnblockRequest {
    const request: UnblockRequest = this.partial ? { only: partOf(this.part.trim()) } : {};
    if (this.when === 'at') request.at = this.at.at;
    else if (this.when === 'grace' && this.until.duration) request.duration = this.until.duration;
    else if (this.when === 'grace') request.until = this.until.at;
    return request;
  }
}

/** Whether the user may unblock a block for a while, or for a part of its target. Support may only give time to pay. */
export function mayPause({ reason }: { reason: string }): boolean {
  return fleet.sees(reason === 'unpaid' ? 'support' : 'operator');
}
