<script lang="ts">
  // Warns of addresses that are about to be declared for a VM although another customer's VM has them.
  import Icon from '../../components/common/Icon.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { accountTitle } from '../../lib/accountNames.svelte';
  import { visible } from '../../lib/text';
  import type { SharedAddress } from '../../lib/types';
  import { ownerTexts } from './texts';
  let { shared }: { shared: SharedAddress[] } = $props();
  const texts = $derived(ownerTexts().shared);
</script>

<div class="notice warn" role="alert" data-shared-addresses>
  <Icon name="warn" />
  <div class="grow">
    {#each shared as { prefix, vm, name, owner }, i (i)}
      <p>
        <strong
          ><bdi><Unbroken text={texts.has(prefix, visible(name || vm, 60), owner ? visible(accountTitle(owner), 60) : '')} /></bdi></strong
        >
      </p>
    {/each}
    <p>{texts.effect}</p>
  </div>
</div>
