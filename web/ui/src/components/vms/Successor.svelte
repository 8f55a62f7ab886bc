<script lang="ts">
  // Asks whether a new VM is the reinstallation of one that is gone.
  import { accountTitle } from '../../lib/accountNames.svelte';
  import { newKey, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { visible } from '../../lib/text';
  import type { Successor } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  import Need from '../overview/Need.svelte';
  let { of, ondone }: { of: Successor; ondone: () => void } = $props();
  const texts = $derived(t().successors);
  const name = $derived(visible(of.name || of.vm, 40));
  const gets = $derived([
    ...(of.owner ? [texts.owner(visible(accountTitle(of.owner), 80))] : []),
    ...(of.blocks.length ? [texts.blocks(of.blocks.length)] : []),
    ...(of.settings?.length ? [texts.settings] : []),
  ]);
  let busy = $state(false);
  async function decide(how: 'accept' | 'decline') {
    busy = true;
    try {
      await send('POST', path('successors', of.gone, how), undefined, { key: newKey() });
      ui.say(texts.decided[how](name));
      ondone();
    } catch (e) {
      ui.fail(e);
    }
    busy = false;
  }
</script>

<Need icon="vms" kind="successor">
  <a href={href('vms', of.vm)}><strong><Name text={name} /></strong></a>
  {#if of.gone === of.vm}
    {texts.reused(gets.join(', ') || texts.settings)}
  {:else}
    {texts.asks(visible(of.gone, 40), of.same.map((s) => texts.same[s]).join(', '))}
    {texts.gets(gets.join(', '))}
  {/if}
  {#if of.why}<span class="small"><Name text={of.why} max={200} /></span>{/if}
  {#snippet buttons()}
    <Do look="main" {busy} label={`${texts.accept}: ${name}`} onclick={() => void decide('accept')}>{texts.accept}</Do>
    <Do {busy} label={`${texts.decline}: ${name}`} onclick={() => void decide('decline')}>{texts.decline}</Do>
  {/snippet}
</Need>
