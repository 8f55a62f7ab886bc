<script lang="ts">
  // Opens the schedule from the checklist, which does not have its present values. If backups are on, the checklist asks for a key.
  import Problem from '../../components/common/Problem.svelte';
  import { get } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { BackupStatus } from '../../lib/types';
  import ScheduleDialog from './ScheduleDialog.svelte';
  const { onclose }: { onclose: () => void } = $props();
  const live = new Live((signal) => get<BackupStatus>('/v1/backup-status', undefined, { signal }), { since: () => fleet.rev.objects });
</script>

{#if live.value}<ScheduleDialog status={live.value} needsKey={live.value.state !== 'off'} {onclose} />
{:else if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
