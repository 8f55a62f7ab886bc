<script lang="ts">
  // The protected addresses that a block would leave open.
  import { language, t } from '../../lib/i18n.svelte';
  import { num, short } from '../../lib/text';
  import type { Impact } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  let { impact }: { impact: Impact | undefined } = $props();
</script>

{#if impact?.guards.length}
  <div class="notice warn"><Icon name="shield" /><div class="grow small"><strong>{t().impact.protected}</strong><ul>{#each impact.guards.slice(0, 6) as g, i (i)}<li><span class="mono"><Unbroken text={short(g.prefix)} /></span> <bdi>{g.why.slice(0, 120)}</bdi></li>{/each}</ul>{#if impact.guards.length > 6}{t().impact.more(num(impact.guards.length - 6, language.lang))}{/if}</div></div>
{/if}
