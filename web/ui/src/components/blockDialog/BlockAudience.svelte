<script lang="ts">
  // Says which customers will be mailed about a new block, and lets staff decide otherwise.
  import { get } from '../../lib/api';
  import type { BlockForm } from '../../lib/blockForm';
  import { Live } from '../../lib/live.svelte';
  import type { components } from '../../lib/openapi';
  import type { Target } from '../../lib/types';
  import { accountTitle } from '../../lib/accountNames.svelte';
  import Problem from '../common/Problem.svelte';
  import { customerMailTexts } from '../notify/customerMailTexts';
  type Audience = components['schemas']['MailAudience'];
  let { targets, form, onchoose }: { targets: Target[]; form: BlockForm; onchoose: (c: BlockForm['mailCustomer']) => void } = $props();
  const perRequest = 50;
  const named = 3;

  async function load(signal: AbortSignal): Promise<Audience[]> {
    const parts: Audience[] = [];
    for (let i = 0; i < targets.length; i += perRequest) {
      const fields = targets
        .slice(i, i + perRequest)
        .flatMap((target) => (['vm', 'account', 'prefix'] as const).map((key) => [key, target[key] ?? '']));
      const query = new URLSearchParams([['reason', form.reason], ...fields].filter(([, value]) => value));
      const part = await get<Audience>(`/v1/customer-mail/audience?${query.toString()}`, undefined, { signal });
      if (!part.enabled) return [];
      parts.push(part);
    }
    return parts;
  }
  const live = new Live(load, { of: () => JSON.stringify([targets, form.reason]), since: () => 0 });
  const reachable = $derived([...new Set(live.value?.flatMap((part) => part.reachable))]);
  const skipped = $derived([...new Set(live.value?.flatMap((part) => part.skipped))]);
  const byDefault = $derived(!!live.value?.[0]?.by_default);
  const x = $derived(customerMailTexts());
  const names = (ids: string[]) =>
    ids
      .slice(0, named)
      .map((id) => accountTitle(id))
      .join(', ') + (ids.length > named ? ` ${x.more(ids.length - named)}` : '');
  function choose(mail: boolean) {
    if (mail) onchoose(byDefault ? '' : 'yes');
    else onchoose('no');
  }
</script>

{#if live.error}<Problem error={live.error} />{/if}
{#if reachable.length}
  <label class="check">
    <input
      id="b-mail"
      type="checkbox"
      checked={form.mailCustomer ? form.mailCustomer === 'yes' : byDefault}
      onchange={(e) => choose(e.currentTarget.checked)}
    />
    <span>{x.mail} <strong>{names(reachable)}</strong></span>
  </label>
{/if}
{#if skipped.length}<p class="small muted">{x.skipped} {names(skipped)}</p>{/if}
