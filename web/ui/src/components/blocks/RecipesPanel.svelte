<script lang="ts">
  // Lists the recipes that the fleet's people have saved in the block dialog, with a button to delete each.
  import { get, path, send } from '../../lib/api';
  import { emptyForm, summaryOf } from '../../lib/blockForm';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { ownRecipe } from '../../lib/recipes';
  import { fleet } from '../../lib/state.svelte';
  import type { Recipes } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  const own = new Live(async (signal) => (await get<Recipes>('/v1/recipes', undefined, { signal })).items.map(ownRecipe), { since: () => fleet.rev.objects });
  async function remove(id: string) {
    try {
      await send('DELETE', path('recipes', id));
      own.soon();
    } catch (e) {
      ui.fail(e);
    }
  }
</script>

<section class="panel" data-recipes={own.value?.length}>
  <header><h2>{t().block.ownRecipes}</h2></header>
  {#if own.value?.length}
    <ul>{#each own.value as r (r.id)}<li class="row"><span class="grow"><strong><Name text={r.name} max={60} /></strong> <span class="small muted">{summaryOf({ ...emptyForm(undefined, ''), ...r.fill })}</span></span>
      <Do look="small" label={`${t().common.delete} ${r.name}`} onclick={() => void remove(r.id)}>{t().common.delete}</Do></li>{/each}</ul>
  {:else}<p class="body muted">{t().block.ownRecipesMore}</p>{/if}
</section>

<style>
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
