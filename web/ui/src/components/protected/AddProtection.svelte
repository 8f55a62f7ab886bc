<script lang="ts">
  // Protects a prefix or a VM from blocks.
  import { FormError, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { looksLikePrefix } from '../../lib/text';
  import type { Target } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Ask from '../forms/Ask.svelte';
  import TargetPicker from '../blocks/TargetPicker.svelte';
  let { onclose }: { onclose: () => void } = $props();
  let target = $state.raw<Target | undefined>(undefined);
  let typed = $state('');
  let note = $state('');
  async function add(key: string) {
    const subject = target ?? (looksLikePrefix(typed) ? { prefix: typed } : undefined);
    if (!subject || subject.account || subject.list) throw new FormError(t().protected.which);
    await send('POST', '/v1/guards', { ...subject, note }, { key });
    ui.say(t().protected.added);
  }
</script>

<Ask title={t().protected.add} word={t().protected.add} run={add} {onclose}>
  <p>{t().protected.emptyMore}</p>
  <TargetPicker bind:target bind:typed />
  <div class="field"><label for="g-note">{t().block.note}</label><input id="g-note" type="text" maxlength="4096" bind:value={note} /></div>
</Ask>
