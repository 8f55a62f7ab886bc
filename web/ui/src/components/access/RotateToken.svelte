<script lang="ts">
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { visible } from '../../lib/text';
  import { TypedTime } from '../../lib/typedTime.svelte';
  import { tokenTexts } from '../../texts/tokens';
  import Ask from '../forms/Ask.svelte';
  import Name from '../common/Name.svelte';
  import TimeField from '../forms/TimeField.svelte';
  let { name, lastFrom, onrotated, onclose }: { name: string; lastFrom: string; onrotated: (secret: string) => void; onclose: () => void } =
    $props();
  let overlap = $state('7d');
  const expires = new TypedTime();
  async function rotate() {
    const at = await expires.resolve();
    const token = await send<{ secret: string }>('POST', path('tokens', name, 'rotate'), { overlap, ...(at ? { expires_at: at } : {}) });
    onrotated(token.secret);
  }
</script>

<Ask title={tokenTexts().rotateTitle(visible(name, 40))} word={tokenTexts().rotate} run={rotate} {onclose}>
  <p>{tokenTexts().rotateMore}</p>
  <div class="field">
    <label for="t-overlap">{tokenTexts().overlap}</label>
    <select id="t-overlap" bind:value={overlap}>
      {#each Object.entries(tokenTexts().overlaps) as [value, label] (value)}<option {value}>{label}</option>{/each}
    </select>
  </div>
  {#if overlap === '0s' && lastFrom}<p class="notice warn"><span>{tokenTexts().locksOut} <Name text={lastFrom} max={40} /></span></p>{/if}
  <TimeField id="t-exp" label={t().access.expires} time={expires} hint={tokenTexts().expiresHint} />
</Ask>
