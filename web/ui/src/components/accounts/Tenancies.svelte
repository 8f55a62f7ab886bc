<script lang="ts">
  // Who had a VM or an address, from when until when.
  import AccountName from './AccountName.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { short } from '../../lib/text';
  import type { Tenancy } from '../../lib/types';
  import Name from '../common/Name.svelte';
  import Time from '../common/Time.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  let { of, max = 5 }: { of: Tenancy[]; max?: number } = $props();
</script>

<ul>
  {#each of.slice(0, max) as x, i (x.vm + x.from + i)}
    <li data-had={x.vm}>
      {#if x.owner}<a href={href('accounts', x.owner)}><AccountName id={x.owner} /></a>{:else}{t().past.nobody}{/if}:
      {#if x.vm}<Name text={x.name || x.vm} max={40} />{/if}{#if x.addresses.length}{x.vm ? ', ' : ''}<span class="mono"><Unbroken text={x.addresses.slice(0, 2).map(short).join(', ')} /></span>{/if},
      {#if !x.earlier}<Time at={x.from} />{/if} – {#if x.until}<Time at={x.until} />{:else}{t().past.now}{/if}
    </li>
  {/each}
  {#if of.length > max}<li>{t().impact.more(String(of.length - max))}</li>{/if}
</ul>
