<script lang="ts">
  // A text with a button that copies it, for example a command or a secret.
  import { t } from '../../lib/i18n.svelte';
  import Icon from './Icon.svelte';
  let { text, label }: { text: string; label?: string } = $props();
  let done = $state(false);
  let pre: HTMLPreElement;
  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      done = true;
      setTimeout(() => (done = false), 2000);
    } catch {
      getSelection()?.selectAllChildren(pre); // the browser does not allow it; the text is selected instead
    }
  }
</script>

<div class="code">
  <pre bind:this={pre} aria-label={label}>{text}</pre>
  <button type="button" class="btn small" onclick={copy}><Icon name={done ? 'check' : 'copy'} /><span aria-live="polite">{done ? t().common.copied : t().common.copy}</span></button>
</div>
