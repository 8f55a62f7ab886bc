<script lang="ts">
  // Rows for the facts of a VM: the addresses that platforms have assigned to it, and the declarations that they overrule.
  import { t } from '../../lib/i18n.svelte';
  import type { VM } from '../../lib/types';
  import Unbroken from '../common/Unbroken.svelte';
  let { vm }: { vm: VM } = $props();
  const limit = 40;
  const texts = $derived(t().vms.assigned);
</script>

{#if vm.assignments?.length}
  <dt>{texts.title}</dt>
  <dd data-assigned>
    {#each vm.assignments.slice(0, limit) as a (a.source + a.use + a.address)}
      <div>
        <span class="mono"><Unbroken text={a.address} /></span>
        <span class="small muted">{texts.uses[a.use] ?? a.use} · {texts.sources[a.source] ?? a.source}</span>
        {#if a.trusted}<span class="small muted">· {texts.trusted}</span>{/if}
      </div>
    {/each}
    {#if vm.assignments.length > limit}+{vm.assignments.length - limit}{/if}
  </dd>
{/if}
{#if vm.overruled?.length}
  <dt>{texts.overruled}</dt>
  <dd><span class="mono"><Unbroken text={vm.overruled.join(', ')} /></span> <span class="small warn">{texts.overruledWhy}</span></dd>
{/if}
