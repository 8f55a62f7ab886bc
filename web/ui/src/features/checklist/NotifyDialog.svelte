<script lang="ts">
  // Sets up notifications of staff, by mail or chat.
  import Dialog from '../../components/forms/Dialog.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import FirstSteps from '../../components/notify/FirstSteps.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Setup } from '../../lib/types';
  import { checklistTexts } from './texts';
  let { done, onclose }: { done: boolean; onclose: () => void } = $props();
  const live = new Live((signal) => get<Setup>('/v1/notify', undefined, { signal }), { since: () => fleet.rev.objects });
  $effect(() => {
    if (done) onclose();
  });
</script>

<Dialog title={t().nav.messages} {onclose}>
  {#if live.value}<FirstSteps setup={live.value} again={() => live.soon()} />
  {:else if live.error}<Problem error={live.error} again={() => live.soon()} />
  {:else}<Loading />{/if}
  {#snippet footer()}
    <button type="button" class="btn" onclick={onclose}>{t().common.close}</button>
    <a class="btn" href="/messages">{checklistTexts().allOptions}</a>
  {/snippet}
</Dialog>
