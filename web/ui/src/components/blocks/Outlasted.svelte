<script lang="ts">
  // Names the other blocks that apply before a block starts, or after it has ended.
  import { language } from '../../lib/i18n.svelte';
  import { markOf, reasonOf, wordsFor } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { withWeekday } from '../../lib/time';
  import type { Block } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  let { block }: { block: Block | undefined } = $props();
</script>

{#each block?.outlasted_by ?? [] as other (other.block)}
  <p class="notice warn" data-outlasted>
    <Icon name={markOf(block).icon} />
    <span>
      {wordsFor(block).outlasted(reasonOf(other.reason), other.ends_at ? withWeekday(other.ends_at, language.lang) : '')}
      <a href={href('blacklist', other.block)} target="_blank">{other.block}</a>
    </span>
  </p>
{/each}
