<script lang="ts">
  // Makes a backup now, and saves it on the user's computer.
  import { untrack } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import { get } from '../../lib/api';
  import { saveFile } from '../../lib/csv';
  import { parseRecipients } from './key';
  import KeyField from './KeyField.svelte';
  import { backupTexts } from './texts';
  let { recipients, onclose }: { recipients: string[]; onclose: () => void } = $props();
  const texts = $derived(backupTexts());
  let keys = $state(untrack(() => recipients.join('\n')));
  let running = $state(false);
  const cancel = new AbortController();
  $effect(() => () => cancel.abort());
  async function download() {
    const query = new URLSearchParams(parseRecipients(keys).map((key) => ['recipient', key]));
    running = true;
    try {
      const file = await get<Blob>(`/v1/backup?${query}`, undefined, { blob: true, signal: cancel.signal, timeoutMs: 3_600_000 });
      saveFile(`palisade-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.age`, file, file.type);
    } finally {
      running = false;
    }
  }
</script>

<Ask title={texts.download} word={texts.startDownload} run={download} {onclose}>
  <p>{texts.downloadAbout}</p>
  <KeyField bind:value={keys} />
  {#if running}<p class="notice" role="status">{texts.downloading}</p>{/if}
</Ask>
