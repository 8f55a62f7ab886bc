<script lang="ts">
  // A text in which no IP address, prefix or MAC address is split between two lines.
  let { text }: { text: string } = $props();
  // The pattern is loose: a false match, such as a time of day, is merely kept on one line too.
  const address = /((?:\[?(?:[\da-f]{0,4}:){2,7}[\da-f]{0,4}(?:\.\d{1,3}){0,3}\]?|\d{1,3}(?:\.\d{1,3}){3})(?:[/:]\d{1,5})?)/i;
  /** The length of the longest IPv4 address with a port. Every column has room for that. */
  const maxShort = 21;
  /** The addresses are at the odd indexes. */
  const parts = $derived(text.split(address));
</script>

{#each parts as part, i (i)}
  {#if i % 2}<span class="address" class:long={part.length > maxShort} style:--length={part.length}>{part}</span>{:else}{part}{/if}
{/each}
