<script lang="ts">
  import { t } from '../../lib/i18n.svelte';
  import { scopeTexts } from '../../texts/scopes';
  import type { Scope } from '../../lib/types';
  let { scope = $bindable(), token = false }: { scope: Scope; /** Tokens have more scopes. */ token?: boolean } = $props();
  const forPrograms: Scope[] = ['reporter', 'blocker'];
  const all = $derived<Scope[]>(['viewer', 'support', 'operator', 'billing', 'auditor', 'admin', 'metrics', ...(token ? forPrograms : [])]);
</script>

<fieldset class="field">
  <legend class="label">{t().user.scope}</legend>
  <div class="seg">{#each all as s (s)}<label><input type="radio" name="scope" value={s} bind:group={scope} /><span>{s}</span></label>{/each}</div>
  <span class="hint">{scopeTexts()[scope]}</span>
</fieldset>
