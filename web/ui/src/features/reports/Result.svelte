<script lang="ts">
  import type { AbuseReport } from '../../lib/types';
  import { reportTexts } from './texts';
  let { of }: { of: AbuseReport['result'] } = $props();
</script>

<span class="badge" class:bad={of === 'confirmed'} class:warn={of === 'unclear'} data-result={of}>{reportTexts().results[of]}</span>
