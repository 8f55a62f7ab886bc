import { t } from '../../lib/i18n.svelte';
import { customerLinkTexts } from '../../texts/customerLink';
import { settingsTexts } from './texts';

export interface Field {
  /** The id of its control. */
  id: string;
  /** Its name in the API. */
  key: string;
  /** A switch has the values on and off. */
  type: 'text' | 'url' | 'textarea' | 'number' | 'duration' | 'select' | 'switch' | 'checkboxes';
  label: string;
  hint?: string;
  optional?: boolean;
  max?: number;
  choices?: [value: string | number, label: string][];
}

/** A form with its own Save. All its fields belong to one document of the API, so that it is never saved by half. */
export interface Section {
  id: string;
  title: string;
  about: string;
  /** The object in the document that has the fields, if they are not at its top. */
  within?: string;
  fields: Field[];
}

/** Returns the forms of the page Settings, in the present language. */
export function sections() {
  const { sections: headings, fields: f, spoofingModes, sameness } = settingsTexts();
  const { settings, unblock, upgrade } = t();
  const customer = customerLinkTexts();
  const section = (id: keyof typeof headings, fields: Field[]): Section => ({ id, ...headings[id], fields });
  const suspension = section('suspension', [
    { id: 's-title', key: 'title', type: 'text', label: settings.title, optional: true },
    { id: 's-text', key: 'text', type: 'textarea', label: settings.text, optional: true },
    { id: 's-link', key: 'link', type: 'url', label: settings.link, optional: true },
  ]);
  return {
    limits: section('limits', [
      { id: 's-vms', key: 'max_vms', type: 'number', label: settings.maxVMs },
      { id: 's-addr', key: 'max_addresses', type: 'number', label: settings.maxAddresses, ...f.maxAddresses },
      { id: 's-share', key: 'min_list_share', type: 'number', max: 100, ...f.listShare },
    ]),
    grace: section('grace', [
      { id: 's-grace', key: 'billing_grace', type: 'duration', ...f.billingGrace },
      { id: 's-operator-grace', key: 'operator_grace', type: 'duration', label: unblock.limit, hint: unblock.limitHint },
    ]),
    suspension: { ...suspension, within: 'redirect' },
    site: section('site', [
      { id: 'c-url', key: 'url', type: 'url', ...f.siteURL },
      { id: 'c-name', key: 'name', type: 'text', label: customer.name },
      { id: 'c-contact', key: 'contact', type: 'text', label: customer.contact, optional: true },
      { id: 'c-pay', key: 'pay_url', type: 'text', optional: true, ...f.payURL },
      { id: 'c-zone', key: 'time_zone', type: 'text', optional: true, ...f.siteZone },
      { id: 'c-language', key: 'language', type: 'text', optional: true, ...f.siteLanguage },
      { id: 'c-days', key: 'valid_days', type: 'number', label: customer.days, max: 90, optional: true },
    ]),
    spoofing: section('spoofing', [
      { id: 's-source', key: 'source_guard', type: 'select', choices: Object.entries(spoofingModes), ...f.spoofing },
    ]),
    reinstalls: section('reinstalls', [
      { id: 's-follow', key: 'follow', type: 'checkboxes', choices: Object.entries(sameness), ...f.follow },
    ]),
    deleted: section('deleted', [{ id: 's-forget', key: 'forget_vms_after', type: 'duration', ...f.forget }]),
    sessions: section('sessions', [
      { id: 's-idle', key: 'session_idle', type: 'duration', ...f.idle },
      { id: 's-life', key: 'session_lifetime', type: 'duration', ...f.lifetime },
      { id: 's-codes', key: 'admin_codes', type: 'switch', ...f.adminCodes },
      { id: 's-all-codes', key: 'all_codes', type: 'switch', ...f.allCodes },
    ]),
    voters: section('voters', [
      { id: 's-voters', key: 'voters', type: 'select', choices: [1, 3, 5, 7].map((n) => [n, String(n)]), ...f.voters },
      { id: 's-replace', key: 'replace_voter_after', type: 'duration', ...f.replace },
    ]),
    upgrades: section('upgrades', [
      { id: 'u-after', key: 'finish_after', type: 'duration', label: upgrade.after, hint: upgrade.afterHint },
    ]),
  };
}
