<script lang="ts">
  // The policies, which say what follows an incident: nothing, a proposal, or automatic blocks. Below them is what they have done.
  import Responses from '../components/policy/Responses.svelte';
  import Ask from '../components/forms/Ask.svelte';
  import Do from '../components/forms/Do.svelte';
  import Empty from '../components/tables/Empty.svelte';
  import HiddenBy from '../components/policy/HiddenBy.svelte';
  import Icon from '../components/common/Icon.svelte';
  import Loading from '../components/common/Loading.svelte';
  import Name from '../components/common/Name.svelte';
  import PolicyDialog from '../components/policy/PolicyDialog.svelte';
  import Problem from '../components/common/Problem.svelte';
  import Ready from '../components/policy/Ready.svelte';
  import Proposals from '../components/policy/Proposals.svelte';
  import { get, path, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { scopeText, stepText, type Policy } from '../lib/policies';
  import type { Policies } from '../lib/types';
  import { fleet } from '../lib/state.svelte';
  import { visible } from '../lib/text';
  import { detection } from '../texts/detection';
  const live = new Live((signal) => get<Policies>('/v1/policies', undefined, { signal }), { since: () => fleet.rev.objects });
  let edit = $state.raw<{ policy: Policy | null; revision: number } | null>(null);
  let gone = $state.raw<Policy | null>(null);
  const unused = $derived(live.value?.recommended?.filter((r) => !live.value?.items.some((p) => p.name === r.name)) ?? []);
  const looks = { tell: '', propose: 'warn', act: 'accent' } as const;
</script>

<div class="page">
  <div class="title">
    <h1>{t().nav.policies}</h1>
    <Do scope="admin" look="main" onclick={() => (edit = { policy: null, revision: 0 })}><Icon name="plus" />{t().policies.add}</Do>
  </div>
  <Proposals />
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !live.value}{#if !live.error}<Loading />{/if}
  {:else}
    <section class="panel" data-policies={live.value.items.length}>
      {#if live.value.items.length}
        <div class="scroll"><table class="cards">
          <thead><tr><th>{t().access.name}</th><th>{t().policies.on}</th><th>{t().policies.mode}</th><th>{t().policies.what}</th><th><span class="sr">{t().common.actions}</span></th></tr></thead>
          <tbody>{#each live.value.items as p (p.name)}
            <tr>
              <td class="name" data-label={t().access.name}><strong><Name text={p.name} max={40} /></strong></td>
              <td data-label={t().policies.on}><div><bdi>{scopeText(p)}</bdi><HiddenBy overlaps={p.hidden_by} hidden={p.hidden} /></div></td>
              <td data-label={t().policies.mode}><span class="badge {looks[p.mode]}">{t().policies.modes[p.mode]}</span></td>
              <td data-label={t().policies.what}><span>{#if p.min_duration}{detection().lasting(p.min_duration)}<br />{/if}{#each p.steps ?? [] as s, i (i)}{#if i}<br />{/if}<bdi>{stepText(s)}</bdi>{:else}–{/each}{#if p.trial}<br /><span class="small muted">{t().policies.trial}</span>{/if}{#if p.warning && !p.hidden}<br /><span class="warn small"><Name text={p.warning} max={300} /></span>{/if}</span></td>
              <td class="actions">
                <Do look="small" scope="admin" label={`${t().common.edit} ${p.name}`} onclick={() => (edit = { policy: p, revision: live.value?.revisions?.[p.name] ?? 0 })}><Icon name="edit" />{t().common.edit}</Do>
                <Do look="small" scope="admin" label={`${t().common.delete} ${p.name}`} onclick={() => (gone = p)}><Icon name="trash" />{t().common.delete}</Do>
              </td>
            </tr>
          {/each}</tbody>
        </table></div>
      {:else}<Empty icon="shield" title={t().policies.none}>{t().policies.noneMore}</Empty>{/if}
    </section>
    {#if unused.length}<Ready items={live.value.items} ready={unused} again={() => live.soon()} />{/if}
    <Responses />
  {/if}
  {#if edit}<PolicyDialog policy={edit.policy} revision={edit.revision} added={live.value?.steps ?? []} onclose={() => (edit = null)} ondone={() => live.soon()} />
  {:else if gone}<Ask title={t().common.deleteTitle(visible(gone.name, 40))} word={t().common.delete} danger run={(key) => send('DELETE', path('policies', gone!.name), undefined, { key }).then(() => live.soon())} onclose={() => (gone = null)}><p>{t().policies.deleteAsk}</p></Ask>{/if}
</div>

<style>
  @media (min-width: 901px) { .name { min-width: 17ch; } }
</style>
