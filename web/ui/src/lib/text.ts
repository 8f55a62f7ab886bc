import { t } from './i18n.svelte';
import { short, targetOf } from './target';
import type { Block, Port, Rate, VM } from './types';

export { short, targetOf };

const hidden = /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b-\u200f\u2028-\u202f\u2060-\u206f\ufeff\ufff9-\ufffb]/g;

/**
 * Makes a text safe to show that strangers may have chosen, such as a name. Control, zero-width and direction characters are written out,
 * and a long text is cut in the middle. Where the result is shown, <bdi> must isolate it from the text around it. With lines, line breaks
 * stay.
 */
export function visible(s: string, max = 80, lines = false): string {
  const t = s.length > 4 * max ? s.slice(0, 2 * max) + '…' + s.slice(-max) : s;
  const out = t.replace(hidden, (c) => lines && c === '\n' ? c : '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'));
  return out.length <= max ? out : out.slice(0, Math.ceil(max * 0.6)) + '…' + out.slice(-Math.floor(max * 0.3));
}

/** Returns a note, which may have several lines, as one line. */
export function oneLine(note: string): string {
  return note.replace(/\n/g, ' ');
}

/** Adds a platform's label to a name. A customer has chosen it, so it is quoted, and never replaces the name. */
export function labelled(name: string, label: string | undefined): string {
  return label ? `“${visible(label, 30)}” ${name}` : name;
}

/** Returns the name of a VM with its label. */
export function vmTitle(vm: { id: string; name?: string; label?: string }): string {
  return labelled(vm.name || vm.id, vm.label);
}

/** Returns the name of a block's VM, or its target. */
export function nameOf(b: Pick<Block, 'target' | 'vm_name' | 'target_label'>): string {
  if (b.target.all_vms) return t().allVMs.name;
  return labelled(b.vm_name || short(targetOf(b.target).id), b.target_label);
}

/** Nodes whose kernels may lack the last change of a block. */
export const waitsFor = (b: Block): string[] => (b.unconfirmed ?? []).filter((u) => u.lacks).map((u) => u.node);

/** The addresses of a VM that a block on one of them leaves open; none if other blocks cut the VM off. */
export function otherAddresses(vm: Pick<VM, 'addresses' | 'restriction'>, address: string): string[] {
  return vm.restriction.level === 'full' ? [] : vm.addresses.map(short).filter((a) => a !== short(address));
}

export function portText(p: Port): string {
  if (!p.from) return p.protocol;
  return p.to && p.to !== p.from ? `${p.protocol}/${p.from}-${p.to}` : `${p.protocol}/${p.from}`;
}

/** A rate with the largest unit in which it is a whole number: 10 Mbit/s. */
export function rateText(r: Rate): string {
  if (r.packets_per_second) return `${r.packets_per_second} ${t().block.pps}`;
  const units = t().block.bits;
  let n = r.bits_per_second ?? 0;
  let i = 0;
  for (; n && n % 1000 === 0 && i < units.length - 1; i++) n /= 1000;
  return `${n} ${units[i]}`;
}

/** 1234567 -> 1.23 M */
export function si(n: number): string {
  if (n < 1000) return String(Math.round(n * 10) / 10) + ' ';
  const e = Math.min(5, Math.floor(Math.log10(n) / 3));
  return `${Number((n / 1000 ** e).toPrecision(3))} ${' kMGTP'[e]}`;
}

export function bytes(n: number): string {
  return si(n) + 'B';
}

// Formatters are reused, because creating one takes longer than formatting a thousand numbers.
const numbers = new Map<string, Intl.NumberFormat>();

export function num(n: number, lang: string): string {
  let f = numbers.get(lang);
  if (!f) numbers.set(lang, (f = new Intl.NumberFormat(lang)));
  return f.format(n);
}

/** Looks like an address or a prefix. */
export function looksLikePrefix(s: string): boolean {
  return /^[0-9]{1,3}(\.[0-9]{1,3}){3}(\/[0-9]{1,2})?$/.test(s) || (/^[0-9a-f:.]+(\/[0-9]{1,3})?$/i.test(s) && s.includes(':') && s.split(':').length > 2 && !/^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i.test(s));
}

const collator = new Intl.Collator(undefined, { numeric: true });

/** Orders names as people count: vm9 comes before vm10. */
export const compareNames = (a: string, b: string): number => collator.compare(a, b);
