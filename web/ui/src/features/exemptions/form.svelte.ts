import { t } from '../../lib/i18n.svelte';
import { fleet } from '../../lib/state.svelte';
import { TypedTime } from '../../lib/typedTime.svelte';
import type { Direction, ExemptionRequest, Target } from '../../lib/types';
import { exemptionTexts } from './texts';
import { endOf } from './write';

type CauseKind = 'reason' | 'ports' | 'list' | 'incident' | 'bans';

function kindsFor(subject: Target | undefined): CauseKind[] {
  if (fleet.isSupport) return subject?.prefix ? ['bans'] : ['reason', 'ports'];
  return subject?.prefix ? ['bans', 'reason', 'ports', 'list'] : ['reason', 'ports', 'list', 'incident'];
}

/** The choices in the dialog that adds an exemption. */
export class ExemptionForm {
  subject = $state.raw<Target>();
  readonly kinds: CauseKind[] = $derived(kindsFor(this.subject));
  /** Writable. A new subject resets it, because not every cause fits every subject. */
  kind = $derived(this.kinds[0]!);
  values = $state({ reason: 'unpaid', ports: 'tcp/25', list: '', incident: 'mail' });
  direction = $state<Direction>('out');
  note = $state('');
  readonly end = new TypedTime({ through: true });

  get hasSubject(): boolean {
    return !!this.subject && !this.subject.list;
  }

  /** Why the form can't be sent yet; empty if it can. */
  get problem(): string {
    if (!this.hasSubject) return exemptionTexts().needSubject;
    if (this.kind !== 'bans' && !this.values[this.kind].trim()) return exemptionTexts().needCause;
    return this.end.problem || (this.kind === 'reason' && !this.end.at ? t().unblock.needTime : '');
  }

  /** The request without the note, on which no preview depends. */
  get request(): ExemptionRequest {
    const request: ExemptionRequest = { subject: this.subject ?? {}, ...endOf(this.end) };
    if (this.kind === 'bans') return { ...request, bans: true };
    if (this.kind === 'ports') return { ...request, ports: this.values.ports.split(/[\s,]+/).filter(Boolean), direction: this.direction };
    return { ...request, [this.kind]: this.values[this.kind] };
  }
}
