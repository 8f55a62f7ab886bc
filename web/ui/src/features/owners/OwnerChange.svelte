<script lang="ts">
  // Says what a change of a VM's owner would end, and asks whether the customer stays the same.
  import { get } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { effectOf } from '../../lib/restriction';
  import { fleet } from '../../lib/state.svelte';
  import type { Exemption, VM } from '../../lib/types';
  import { causeText } from '../exemptions/describe';
  import { ownerTexts } from './texts';
  /** would is the result of a dry run. changes is false if it only confirms the owner. */
  let { would, same, changes, onchoose }: { would: VM; same: boolean; changes: boolean; onchoose: (same: boolean) => void } = $props();
  const texts = $derived(ownerTexts());
  const exemptions = new Live(
    async (signal) => (fleet.sees('viewer') ? get<{ items: Exemption[] }>('/v1/exemptions', { vm: would.id }, { signal }) : null),
    { of: () => would.id, since: () => fleet.rev.blocks },
  );
  function nameOf(id = '') {
    const exemption = exemptions.value?.items.find((e) => e.id === id);
    return exemption ? causeText(exemption) : (texts.settings[id] ?? id);
  }
</script>

<div class="notice warn" role="alert" data-owner-change>
  <div class="stack">
    {#if !would.owner}<strong>{texts.removed}</strong>
    {:else if fleet.sees('operator')}
      <strong>{texts.question}</strong>
      <label class="check"><input type="radio" name="customer" checked={!same} onchange={() => onchoose(false)} />{texts.another}</label>
      <label class="check"
        ><input id="vm-same" type="radio" name="customer" checked={same} onchange={() => onchoose(true)} />{texts.same}</label
      >
    {/if}
    {#each would.owner_effects ?? [] as e, i (i)}<p data-effect={e.kind}>
        {texts.effects[e.kind] ?? e.kind}
        {nameOf(e.id)}{#if e.effect}: <bdi>{effectOf(e.effect)}</bdi>{/if}
      </p>{/each}
    {#if changes}<p class="small">{texts.always}</p>{/if}
  </div>
</div>
