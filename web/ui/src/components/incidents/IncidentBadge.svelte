<script lang="ts">
  // Marks a VM that has an active incident, and links to the most urgent one.
  import { alarm, severityOf } from '../../lib/alarm.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { href } from '../../lib/router.svelte';
  import Icon from '../common/Icon.svelte';
  let { vm }: { vm: string } = $props();
  const incidents = $derived(alarm.byVM.get(vm) ?? []);
  const first = $derived(incidents[0]);
  const title = $derived(incidents.map((i) => t().verdict.incident(kindName(i.kind))).join(' '));
</script>

{#if first}
  <a class="badge {severityOf(incidents)}" href={href('incidents', first.id)} {title} data-incident-badge={vm}>
    <Icon name="siren" /><bdi>{kindName(first.kind)}</bdi>
    {#if incidents.length > 1}+{incidents.length - 1}{/if}
  </a>
{/if}

<style>
  a {
    min-width: 0;
  }
  bdi {
    overflow: hidden;
    text-overflow: ellipsis;
  }
</style>
