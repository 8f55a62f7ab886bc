<script lang="ts">
  // Warns that a VM or an address had another owner lately, because a report of abuse may be about that owner.
  import { t } from '../../lib/i18n.svelte';
  import type { Tenancy } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Tenancies from '../accounts/Tenancies.svelte';
  let { of }: { of: Tenancy[] | undefined } = $props();
</script>

{#if of?.length}
  <div class="notice warn" data-changed-hands><Icon name="warn" /><div class="grow small"><strong>{t().past.changed}</strong><Tenancies {of} /></div></div>
{/if}
