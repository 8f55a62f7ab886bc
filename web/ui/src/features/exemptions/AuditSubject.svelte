<script lang="ts">
  // Whose exemption an audit record is about, and until when. The record's object is only an id, and a refused grant has none.
  import TargetName from '../../components/blocks/TargetName.svelte';
  import Time from '../../components/common/Time.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { AuditRecord, Exemption } from '../../lib/types';
  let { record }: { record: AuditRecord } = $props();
  const { subject, ends_at } = $derived((record.after ?? record.before ?? record.asked ?? {}) as Partial<Exemption>);
</script>

{#if subject}<TargetName target={subject} name={fleet.vms.get(subject.vm ?? '')?.name} />{/if}
{#if ends_at && record.after}<p class="small muted">{t().blocks.until} <Time at={ends_at} /></p>{/if}
