<script lang="ts">
  // Saves the fields of the block dialog as a recipe, which everybody can use.
  import { ApiError, newKey, path, send } from '../../lib/api';
  import type { BlockForm } from '../../lib/blockForm';
  import { t } from '../../lib/i18n.svelte';
  import { recipeOf } from '../../lib/recipes';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  let { form }: { form: BlockForm } = $props();
  let name = $state('');
  let busy = $state(false);
  async function keep() {
    busy = true;
    try {
      if (!name.trim()) throw new ApiError('no_name', '');
      await send('PUT', path('recipes', newKey()), recipeOf(name.trim(), form));
      ui.say(t().block.kept(name.trim()));
      name = '';
    } catch (e) {
      ui.fail(e);
    }
    busy = false;
  }
</script>

<div class="row">
  <input type="text" class="name" maxlength="60" aria-label={t().block.keep} placeholder={t().block.keep} bind:value={name} />
  <Do look="small" {busy} onclick={() => void keep()}>{t().common.save}</Do>
</div>

<style>
  .name { flex: 1 1 200px; width: auto; }
</style>
