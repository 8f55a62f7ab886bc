<script lang="ts">
  // Says that traffic is not counted, and how to turn counting on.
  import { send } from '../../lib/api';
  import { own } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { ui } from '../../lib/ui.svelte';
  import { daysTexts } from './daysTexts';
  import { en } from './en';
  const { onchange }: { onchange: () => void } = $props();
  async function count() {
    try {
      await send('PUT', '/v1/traffic-counting', { always: true });
      onchange();
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<div class="stack">
  <p class="muted">{own(en).notCounting} {daysTexts().turnOn} <code>palisade quota count on</code></p>
  {#if fleet.sees('admin')}<p><button type="button" class="btn main" onclick={() => void count()}>{own(en).count}</button></p>{/if}
</div>
