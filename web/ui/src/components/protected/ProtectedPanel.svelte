<script lang="ts">
  // Protected prefixes and VMs, which can never be blocked.
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { oneLine, short, visible } from '../../lib/text';
  import type { ProtectedEntry } from '../../lib/types';
  import AddProtection from './AddProtection.svelte';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Empty from '../tables/Empty.svelte';
  import Icon from '../common/Icon.svelte';
  import ListPanel from '../tables/ListPanel.svelte';
  import Name from '../common/Name.svelte';
  import { who } from '../../lib/who';
  const list = new Paged<ProtectedEntry>('/v1/guards', 200, () => fleet.rev.protected);
  let all = $state(false);
  $effect(() => void list.load({ all: all || undefined }));
  let adding = $state(false);
  let gone = $state.raw<ProtectedEntry | null>(null);
  // In the path, the API expects a prefix as it is, with an unescaped slash.
  const remove = (g: ProtectedEntry) => send('DELETE', g.vm ? path('guards', 'vm', g.vm) : '/v1/guards/' + g.prefix).then(() => list.soon());
</script>

<ListPanel {list} title={t().protected.title}>
  {#snippet actions()}<label class="check small"><input type="checkbox" bind:checked={all} />{t().protected.all}</label>
    <Do scope="admin" onclick={() => (adding = true)}><Icon name="plus" />{t().protected.add}</Do>{/snippet}
  {#snippet empty()}<Empty icon="shield" title={t().protected.empty}>{t().protected.emptyMore}</Empty>{/snippet}
  <thead><tr><th>{t().protected.what}</th><th>{t().block.note}</th><th>{t().protected.who}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
  <tbody>{#each list.items as g, i ((g.vm ?? g.prefix ?? '') + (g.why ?? '') + i)}<tr><td data-label={t().protected.what}><span><Icon name="shield" /> <Name text={g.vm ?? short(g.prefix ?? '')} mono={!g.vm} /></span></td><td data-label={t().block.note}><Name text={oneLine(g.note)} max={120} /></td><td data-label={t().protected.who}><Name text={g.why || who(g.actor)} max={60} /></td><td class="actions">{#if g.revision}<Do look="small" scope="admin" label={`${t().common.delete} ${g.vm ?? g.prefix}`} onclick={() => (gone = g)}><Icon name="trash" />{t().common.delete}</Do>{/if}</td></tr>{/each}</tbody>
</ListPanel>
{#if adding}
  <AddProtection onclose={() => (adding = false)} />
{:else if gone}
  <Ask title={t().protected.remove(visible(gone.vm ?? gone.prefix ?? '', 40))} word={t().common.delete} danger run={() => remove(gone!)} onclose={() => (gone = null)}><p>{t().protected.removeAsk}</p></Ask>
{/if}
