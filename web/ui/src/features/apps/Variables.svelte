<script lang="ts">
  // Sets and removes variables of an app. Their values are secret, so the present ones are not shown.
  import Ask from '../../components/forms/Ask.svelte';
  import Name from '../../components/common/Name.svelte';
  import { FormError, path, send } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import type { AppRequest, AppStatus } from '../../lib/types';
  import { en } from './en';
  import { dialogTexts } from './texts';
  import { readVariables } from './variables';
  let { app, onclose }: { app: AppStatus; onclose: () => void } = $props();
  const texts = $derived(own(en));
  let text = $state('');
  let removed = $state<string[]>([]);
  async function save(key: string) {
    const { variables, bad } = readVariables(text);
    if (bad !== undefined) throw new FormError(texts.badLine(bad), 'set_variables');
    const body: AppRequest = { set_variables: variables, unset_variables: removed.filter((name) => !(name in variables)) };
    await send('PUT', path('apps', app.name), body, { key });
  }
</script>

<Ask title={texts.variables} word={t().common.save} scope="operator" run={save} {onclose}>
  <p>{texts.variablesMore} {app.volume ? texts.withVolume : texts.servesOn} {dialogTexts().filesLost}</p>
  <div class="field">
    <label for="v-set">{texts.env}</label>
    <textarea id="v-set" data-field="set_variables environment" class="mono" rows="4" spellcheck="false" bind:value={text}></textarea>
    <span class="hint">{texts.envKept}</span>
  </div>
  {#each app.variables ?? [] as name (name)}
    <label class="check"><input type="checkbox" value={name} bind:group={removed} />{texts.remove} <Name text={name} mono /></label>
  {/each}
</Ask>
