<script lang="ts">
  // Offers the recommended policies.
  import Dialog from '../../components/forms/Dialog.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Ready from '../../components/policy/Ready.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Policies } from '../../lib/types';
  import { checklistTexts } from './texts';
  let { onclose }: { onclose: () => void } = $props();
  const live = new Live((signal) => get<Policies>('/v1/policies', undefined, { signal }), { since: () => fleet.rev.objects });
</script>

<Dialog title={t().nav.policies} {onclose}>
  {#if live.value}<Ready items={live.value.items} ready={live.value.recommended ?? []} again={() => live.soon()} />
  {:else if live.error}<Problem error={live.error} again={() => live.soon()} />
  {:else}<Loading />{/if}
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.close}</button>
    <a class="btn" href="/policies">{checklistTexts().allOptions}</a>
  {/snippet}
</Dialog>
