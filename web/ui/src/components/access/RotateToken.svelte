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
  let never = $state(false);
  async function rotate() {
    const at = never ? '' : await expires.resolve();
    const expiry = never ? { never_expires: true } : at ? { expires_at: at } : {};
    const token = await send<{ secret: string }>('POST', path('tokens', name, 'rotate'), { overlap, ...expiry });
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
  <label class="check"><input type="checkbox" bind:checked={never} />{tokenTexts().neverExpires}</label>
  {#if !never}<TimeField id="t-exp" label={t().access.expires} time={expires} hint={tokenTexts().expiresHint} />{/if}
</Ask>
