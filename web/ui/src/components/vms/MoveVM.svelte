<script lang="ts">
  // Migrates a running VM to a node that the user chooses.
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { VM } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Ask from '../forms/Ask.svelte';
  let { vm, onclose }: { vm: VM; onclose: () => void } = $props();
  const nodes = $derived(fleet.members.filter((n) => n.state === 'active' && n.id !== vm.node));
  let to = $state('');
  const name = $derived(visible(vm.name || vm.id, 60));
  async function move(key: string) {
    await send('POST', path('vms', vm.id, 'move'), { to: to || nodes[0]?.id }, { key });
    ui.say(t().links.moving(name));
  }
</script>

<Ask title={t().links.moveTitle(name)} word={t().links.move} scope="operator" run={move} {onclose}>
  <div class="field">
    <label for="move-to">{t().links.moveTo}</label>
    <select id="move-to" bind:value={to}>{#each nodes as n, i (n.id)}<option value={i ? n.id : ''}>{visible(n.name || n.id, 60)}</option>{/each}</select>
    <span class="hint">{t().links.moveHint}</span>
  </div>
</Ask>
