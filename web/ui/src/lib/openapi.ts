// Made by "npm run types" from docs/openapi.json, which describes each field.
export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        AbuseReport: {
            address?: string;
            /** @enum {string} */
            address_source?: "billing";
            at?: string;
            case?: string;
            decided_by?: string;
            /** @enum {string} */
            format: "arf" | "xarf3" | "xarf4" | "plain";
            id: string;
            /** @enum {string} */
            kind: "guessing" | "mail" | "scan" | "flood" | "phishing" | "malware" | "copyright" | "child_abuse" | "other";
            label?: string;
            name?: string;
            node: string;
            original?: string;
            owner?: string;
            owner_label?: string;
            port?: number;
            received: string;
            /** @enum {string} */
            result: "confirmed" | "not_seen" | "not_measurable" | "not_ours" | "former_owner" | "unclear" | "dismissed" | "exposed";
            sender?: string;
            subject?: string;
            urgent?: boolean;
            vm?: string;
            why?: string;
        };
        Account: {
            actor: string;
            blocks: string[];
            do_not_block_until?: string;
            id: string;
            label?: string;
            name?: string;
            note: string;
            other_reasons?: boolean;
            restriction?: components["schemas"]["Restriction"];
            revision: number;
            services?: components["schemas"]["AccountService"][] | null;
            vms: number;
        };
        AccountNames: {
            names: {
                [key: string]: string;
            };
        };
        AccountProfile: {
            email: string;
            erase_at?: string;
            fallback_language?: string;
            imported?: string[] | null;
            language: string;
            name: string;
            sent_by?: string;
            set_by_staff?: string[] | null;
        };
        AccountRequest: {
            readonly actor?: unknown;
            readonly blocks?: unknown;
            do_not_block_until?: string;
            readonly id?: unknown;
            readonly label?: unknown;
            readonly name?: unknown;
            note?: string;
            readonly other_reasons?: unknown;
            readonly restriction?: unknown;
            readonly revision?: unknown;
            readonly services?: unknown;
            readonly vms?: unknown;
        };
        AccountService: {
            account?: string;
            hosts?: string[] | null;
            kind: string;
            name: string;
        };
        AccountToken: {
            account: string;
            actor: string;
            created_at: string;
            expires_at?: string;
            id: string;
            label?: string;
            last_used_at?: string;
        };
        AccountTokens: {
            items: components["schemas"]["AccountToken"][];
        };
        AddedStep: {
            help: string;
            kind: string;
        };
        Addition: {
            at: string;
            bytes: number;
            owner?: string;
            reference?: string;
        };
        AdditionRequest: {
            bytes: number;
            reference?: string;
        };
        AddressAt: {
            address: string;
            text: string;
            time: components["schemas"]["ParsedTime"];
        };
        Admission: {
            accounts: number;
            blocked: number;
            waiting: number;
        };
        AdmitRequest: {
            actor: string;
            digest?: string;
        };
        Advice: {
            /** @enum {string} */
            code: "tcp_answers" | "udp_answers" | "udp_open" | "no_address" | "kept_out" | "replaced" | "intersects" | "stays_closed";
            names?: string[];
            ports?: components["schemas"]["Port"][];
            text: string;
        };
        AllowMACRequest: {
            force?: boolean;
            mac: string;
            note?: string;
        };
        AllowedMAC: {
            actor: string;
            mac: string;
            note?: string;
            since: string;
            suspended?: string;
        };
        AllowedMACs: {
            items: components["schemas"]["AllowedMAC"][];
            vm: string;
        };
        Answers: {
            items: components["schemas"]["ListedAnswer"][];
        };
        AntiSpoofing: {
            addresses: boolean;
            allowed_macs?: components["schemas"]["AllowedMAC"][];
            dropped: components["schemas"]["Counters"];
            macs: boolean;
            /** @enum {string} */
            mode: "on" | "report" | "off";
            node?: string;
            reported: components["schemas"]["Counters"];
            since?: string;
            sources?: components["schemas"]["SpoofedSource"][];
            why?: string;
        };
        AppDomain: {
            name: string;
            reason?: string;
            record?: string;
            /** @enum {string} */
            state: "waiting" | "ready";
        };
        AppExec: {
            app: string;
            asked: string;
            command: string[];
            ended?: string;
            exit_code?: number;
            id: string;
            place: string;
            reason?: string;
            user?: string;
        };
        AppLine: {
            host?: string;
            number?: number;
            place: string;
            text: string;
            time: string;
        };
        AppLines: {
            items: components["schemas"]["AppLine"][];
            next: string | null;
            silent?: components["schemas"]["SilentNode"][] | null;
        };
        AppLink: {
            address: string;
            from?: string;
            name: string;
            ports: number[];
            reason?: string;
            /** @enum {string} */
            state: "waiting" | "ready" | "blocked";
            vm: string;
            worker?: string;
        };
        AppList: {
            items: components["schemas"]["AppStatus"][];
        };
        AppPlace: {
            host: string;
            host_name?: string;
            id: string;
            reason?: string;
            /** @enum {string} */
            role: "back" | "front";
            /** @enum {string} */
            state: "waiting" | "starting" | "fetching" | "running" | "failed" | "paused" | "blocked" | "silent" | "ending";
            used: components["schemas"]["Used"];
            version?: number;
        };
        AppQuota: {
            apps: number;
            cpu: number;
            disk: number;
            memory: number;
        };
        AppQuotaStatus: {
            account: string;
            limit: components["schemas"]["AppQuota"];
            taken: components["schemas"]["AppQuota"];
        };
        AppRequest: {
            account?: string;
            args?: string[] | null;
            backs?: number;
            before?: string[] | null;
            command?: string[];
            cpu?: number;
            daily_copy?: boolean;
            discard_files?: boolean;
            disk?: number;
            environment?: {
                [key: string]: string;
            };
            failover?: boolean;
            fronts?: number;
            health?: string;
            image?: string;
            /** @enum {string} */
            image_files?: "copy" | "keep";
            image_source?: string;
            link?: components["schemas"]["LinkRequest"][] | null;
            listen?: number;
            memory?: number;
            no_volume?: boolean;
            own_hosts?: boolean;
            port?: number;
            restart?: boolean;
            set_files?: {
                [key: string]: string;
            };
            set_variables?: {
                [key: string]: string;
            };
            sticky?: boolean;
            stop_first?: boolean;
            stop_for_copy?: boolean;
            stop_timeout?: number;
            timeout?: number;
            unlink?: string[] | null;
            unset_files?: string[] | null;
            unset_variables?: string[] | null;
            volume?: components["schemas"]["VolumeSpec"];
            volume_folders?: string[] | null;
            worker?: boolean;
        };
        AppRollback: {
            /** @enum {string} */
            image_files?: "copy" | "keep";
            stop_first?: boolean;
            version?: number;
        };
        AppStatus: {
            account?: string;
            addresses: string[];
            args?: string[] | null;
            backs: number;
            changes?: ("image" | "variables" | "files" | "command" | "port" | "limits" | "health" | "other")[] | null;
            command?: string[] | null;
            domains?: components["schemas"]["AppDomain"][] | null;
            earlier_versions?: components["schemas"]["AppVersion"][] | null;
            failed?: components["schemas"]["FailedVersion"];
            files?: string[] | null;
            fronts: number;
            health: string;
            image: string;
            image_source?: string;
            limits: components["schemas"]["Limits"];
            links?: components["schemas"]["AppLink"][] | null;
            name: string;
            own_hosts?: boolean;
            places: components["schemas"]["AppPlace"][];
            port: number;
            reason?: string;
            serving: number[];
            skipped_entrypoint?: string[] | null;
            /** @enum {string} */
            state: "starting" | "running" | "failed" | "down" | "blocked";
            sticky?: boolean;
            stop_timeout?: number;
            tasks?: components["schemas"]["AppTask"][] | null;
            timeout: number;
            usage?: components["schemas"]["Usage"];
            variables?: string[] | null;
            version: number;
            volume?: components["schemas"]["AppVolume"];
            volume_folders?: string[] | null;
            warnings?: components["schemas"]["AppWarning"][] | null;
            worker?: boolean;
        };
        AppTask: {
            app: string;
            asked: string;
            command: string[];
            ended?: string;
            exit_code?: number;
            id: string;
            placed?: boolean;
            reason?: string;
            version: number;
        };
        AppTransfer: {
            account: string;
            environment?: {
                [key: string]: string;
            };
        };
        AppUsage: {
            app: string;
            core_hours: number;
            memory_gib_hours: number;
            sent: number;
        };
        AppVersion: {
            changes?: ("image" | "variables" | "files" | "command" | "port" | "limits" | "health" | "other")[] | null;
            image: string;
            image_source?: string;
            since?: string;
            version: number;
        };
        AppVolume: {
            actual_size?: number;
            automatic?: string[] | null;
            copied?: string;
            copy_job?: string;
            copy_overdue?: boolean;
            daily_copy?: boolean;
            failover?: boolean;
            /** @enum {string} */
            image_files?: "copy" | "keep";
            job?: string;
            last?: components["schemas"]["VolumeResult"];
            last_copy_job?: components["schemas"]["VolumeResult"];
            live_copy?: boolean;
            live_daily_copy?: boolean;
            nearly_full?: boolean;
            path: string;
            percent?: number;
            previous_copy?: string;
            replaced?: string;
            restoring?: boolean;
            reused?: boolean;
            size: number;
            temporary?: boolean;
            used?: number;
        };
        AppWarning: {
            /** @enum {string} */
            code: "files_lost" | "folder_not_kept" | "files_hidden" | "files_remain" | "volume_reused" | "volume_grows";
            count?: number;
            paths?: string[] | null;
            text: string;
        };
        AssignedAddress: {
            address: string;
            source: string;
            trusted?: boolean;
            use: string;
        };
        Assignment: {
            address: string;
            at: string;
            /** @enum {string} */
            kind?: "guessing" | "mail" | "scan" | "flood" | "phishing" | "malware" | "copyright" | "child_abuse" | "other";
        };
        Assignments: {
            backs?: components["schemas"]["Back"][] | null;
            certificates?: components["schemas"]["SiteCertificate"][] | null;
            execs?: components["schemas"]["Exec"][] | null;
            fronts?: components["schemas"]["Front"][] | null;
            leaving?: boolean;
            left?: boolean;
            nodes: string[] | null;
            pins: string[] | null;
            revision: string;
            thumbprint?: string;
        };
        Attachment: {
            bytes: number;
            name: string;
            type: string;
            unread?: string;
        };
        AuditCheck: {
            first: number;
            gaps?: components["schemas"]["AuditGap"][];
            head: string;
            last: number;
            node: string;
            ok: boolean;
            problem?: string;
            records: number;
            written: number;
        };
        AuditGap: {
            first: number;
            last: number;
        };
        AuditLeftOut: {
            bytes: number;
            records: number;
            sha256: string;
        };
        AuditRecord: {
            action: string;
            actor?: string;
            actor_name?: string;
            after?: unknown;
            asked?: unknown;
            before?: unknown;
            /** @enum {string} */
            change?: "created" | "password" | "role" | "must_change_password" | "codes_set" | "codes_reset";
            from?: string;
            index: number;
            left_out?: components["schemas"]["AuditLeftOut"];
            node?: string;
            object?: string;
            outcome: string;
            prev: string;
            seq: number;
            time: string;
        };
        Authority: {
            certificate: string;
            not_after: string;
            rotated_at?: string;
            sha256: string;
            /** @enum {string} */
            state: "current" | "trusted";
        };
        Back: {
            addresses: string[] | null;
            app: string;
            blocked?: boolean;
            command?: string[] | null;
            config_files?: components["schemas"]["ConfigFile"][] | null;
            dns: string;
            ending?: boolean;
            environment?: string;
            folders?: components["schemas"]["VolumeFolders"];
            fronts: components["schemas"]["FrontPeer"][] | null;
            health?: string;
            health_origins?: string[] | null;
            id: string;
            image: components["schemas"]["Image"];
            limits: components["schemas"]["Limits"];
            names?: {
                [key: string]: string;
            };
            once?: boolean;
            port: number;
            sick_alone?: boolean;
            stop_timeout?: number;
            suspended?: boolean;
            timeout?: number;
            version?: number;
            volume?: components["schemas"]["Volume"];
            worker?: boolean;
        };
        BackPeer: {
            addresses: string[] | null;
            drain?: boolean;
            id: string;
            key: string;
            port: number;
        };
        BackState: {
            drain?: boolean;
            id: string;
            open: number;
            sent: number;
            up: boolean;
        };
        Backlog: {
            dropped: number;
            packets: number;
            squeezed: number;
            waiting: number;
        };
        BackupSchedule: {
            at?: string;
            every?: string;
            folder?: string;
            keep?: number;
            max_percent?: number;
            off?: boolean;
            recipients: string[];
        };
        BackupStatus: {
            due_at?: string;
            last_at?: string;
            nodes: components["schemas"]["NodeBackup"][];
            revision?: number;
            schedule?: components["schemas"]["BackupSchedule"];
            /** @enum {string} */
            state: "off" | "pending" | "ok" | "failing" | "overdue";
        };
        BanResult: {
            blocks: string[];
            ends_at?: string;
        };
        BanTerms: {
            duration?: string;
        };
        BillingRate: {
            accounts_per_hour: number;
        };
        BillingService: {
            actor: string;
            addresses?: string[];
            client?: string;
            id: string;
            /** @enum {string} */
            match: "bound" | "shared" | "none" | "gone" | "reassigned" | "uncertain";
            name?: string;
            /** @enum {string} */
            state: "active" | "suspended" | "ended";
            vm?: string;
            vm_name?: string;
        };
        BillingSync: {
            actor: string;
            admitted?: number;
            due?: string;
            last_run?: string;
            problem?: string;
            reason: string;
            shares_clients?: boolean;
            stopped?: number;
            trusts_addresses?: boolean;
            trusts_names?: boolean;
        };
        BillingSyncs: {
            items: components["schemas"]["BillingSync"][];
        };
        Block: {
            actor: string;
            advice?: components["schemas"]["Advice"][];
            by_support?: boolean;
            confirm_by?: string;
            counters?: components["schemas"]["Counters"];
            covered_by?: string[];
            created_at: string;
            /** @enum {string} */
            direction: "both" | "in" | "out";
            ends_at?: string;
            ends_on_resale?: boolean;
            except_from?: components["schemas"]["Peers"];
            exceptions?: components["schemas"]["BlockException"][];
            forced?: boolean;
            freed_vms?: number;
            from?: components["schemas"]["Peers"];
            grace_until?: string;
            holder?: components["schemas"]["Target"];
            id: string;
            index: number;
            /** @enum {string} */
            kind: "drop" | "reject" | "limit" | "ports" | "redirect" | "gate";
            lifted_at?: string;
            lifted_by?: string;
            /** @enum {string} */
            mail_customer?: "yes" | "no";
            new_only?: boolean;
            not_cut_off?: components["schemas"]["NotCutOff"][];
            note: string;
            outlasted_by?: components["schemas"]["OtherBlock"][];
            overridden_at?: string;
            paused?: boolean;
            ports?: components["schemas"]["Port"][];
            protects?: boolean;
            public_note?: string;
            public_only?: boolean;
            rate?: components["schemas"]["Rate"];
            reason: string;
            reblock?: components["schemas"]["Reblock"];
            receipts?: components["schemas"]["Receipt"][];
            redirect_to?: string;
            restriction?: components["schemas"]["Restriction"];
            revision: number;
            /** @enum {string} */
            shape: "drop" | "reject" | "redirect" | "new_only" | "ports" | "public_ports" | "limit" | "public_limit" | "gate" | "keep_out" | "keep_out_new" | "keep_out_ports" | "allow_only";
            since?: string;
            started_at?: string;
            starts_at?: string;
            /** @enum {string} */
            state: "pending" | "active" | "lifted" | "ended";
            still_blocked?: components["schemas"]["StillBlocked"][];
            target: components["schemas"]["Target"];
            target_gone?: boolean;
            target_label?: string;
            unblock?: components["schemas"]["Unblocking"];
            unblock_note?: string;
            unconfirmed?: components["schemas"]["Unconfirmed"][];
            upstream?: components["schemas"]["UpstreamRoute"][];
            vm_name?: string;
            warning?: string;
            /** @enum {string} */
            warning_code?: "account_without_vms" | "target_gone" | "cuts_others" | "key_used" | "private_prefix" | "wrong_direction";
        };
        BlockBilling: {
            allowed: boolean;
        };
        BlockException: {
            actor: string;
            ends_at?: string;
            target: components["schemas"]["Target"];
            vm_name?: string;
        };
        BlockOnAll: {
            applies: boolean;
            block: string;
            effect: components["schemas"]["Effect"];
            exceptions: components["schemas"]["Exception"][];
            not_in_force?: string;
            what: string;
        };
        BlockPatch: {
            confirm?: boolean;
            ends_at?: string | null;
            except_from?: components["schemas"]["Peers"];
            force?: boolean;
            from?: components["schemas"]["Peers"];
            note?: string | null;
            ports?: (string | components["schemas"]["Port"])[];
            public_note?: string | null;
            starts_at?: string | null;
        };
        BlockRequest: {
            confirm_within?: string;
            /** @enum {string} */
            direction?: "both" | "in" | "out";
            duration?: string;
            ends_at?: string;
            except_from?: components["schemas"]["Peers"];
            force?: boolean;
            from?: components["schemas"]["Peers"];
            /** @enum {string} */
            kind?: "drop" | "reject" | "limit" | "ports" | "redirect" | "gate";
            /** @enum {string} */
            mail_customer?: "yes" | "no";
            new_only?: boolean;
            note?: string;
            ports?: (string | components["schemas"]["Port"])[];
            public_note?: string;
            public_only?: boolean;
            rate?: components["schemas"]["Rate"];
            reason?: string;
            redirect_to?: string;
            starts_at?: string;
            target: components["schemas"]["Target"];
            upstream?: boolean;
            while_held?: boolean;
        };
        BlockedAttempt: {
            incident?: string;
            kind: string;
            name: string;
            rate: number;
            vm: string;
        };
        BlockedAttempts: {
            items: components["schemas"]["BlockedAttempt"][];
            silent: components["schemas"]["SilentNode"][];
        };
        BlockedBy: {
            block: string;
            protects?: boolean;
            reason: string;
        };
        BlocksOnAll: {
            blocks: components["schemas"]["BlockOnAll"][];
        };
        BulkLift: {
            actor?: string;
            id?: string;
            note?: string;
            reason?: string;
            revision?: number;
            target?: components["schemas"]["Target"];
        };
        BulkOp: {
            add?: components["schemas"]["BlockRequest"];
            lift?: components["schemas"]["BulkLift"];
            patch?: components["schemas"]["BulkPatch"];
        };
        BulkPatch: {
            confirm?: boolean;
            ends_at?: string | null;
            except_from?: components["schemas"]["Peers"];
            force?: boolean;
            from?: components["schemas"]["Peers"];
            id: string;
            note?: string | null;
            ports?: (string | components["schemas"]["Port"])[];
            public_note?: string | null;
            revision?: number;
            starts_at?: string | null;
        };
        BulkResult: {
            account?: components["schemas"]["Account"];
            bans?: components["schemas"]["LiftedBans"];
            block?: components["schemas"]["Block"];
            blocks?: components["schemas"]["Block"][];
            exemption?: components["schemas"]["ExemptionResult"];
            guard?: components["schemas"]["Guard"];
            impact?: components["schemas"]["Impact"];
            index: number;
            line: number;
            list?: components["schemas"]["List"];
            problem?: components["schemas"]["Problem"];
            settings?: components["schemas"]["Settings"];
            status: number;
            vm?: components["schemas"]["VM"];
        };
        Busy: {
            blocked: boolean;
            curve: components["schemas"]["Curve"];
            in: components["schemas"]["Rates"];
            mail: number | null;
            name: string;
            node: string;
            out: components["schemas"]["Rates"];
            owner?: string;
            restriction?: components["schemas"]["Restriction"];
            until: string;
            vm: string;
        };
        CPU: {
            busy: number;
            cores?: components["schemas"]["Core"][] | null;
            curve: (number | null)[];
            curve_until?: string;
            imbalance: number;
            softirq: number;
            steal: number;
        };
        CardCores: {
            cores: string;
            /** @enum {string} */
            mode: "off" | "hash" | "load" | "other";
            name: string;
            queues: number;
        };
        Case: {
            /** @enum {string} */
            address_source?: "billing";
            /** @enum {string} */
            check: "confirmed" | "not_seen" | "not_measurable";
            closed_by?: string;
            confirmed_by?: string;
            from: string;
            last_report: string;
            moved_at?: string;
            normal?: number;
            past_days?: number;
            reporters?: number;
            returned?: string;
            to: string;
            why?: string;
        };
        CaseCorrection: {
            /** @enum {string} */
            kind?: "guessing" | "mail" | "scan" | "flood" | "phishing" | "malware" | "copyright" | "other";
            urls?: string[] | null;
        };
        CaseURLs: {
            chosen: boolean;
            urls: string[];
        };
        Cause: {
            block: string;
            effect: components["schemas"]["Effect"];
            /** @enum {string} */
            ends: "time" | "incident" | "period" | "person";
            ends_at?: string;
            incident?: string;
            incident_kind?: string;
            paused?: boolean;
            policy?: string;
            reason: string;
            returns?: boolean;
            since: string;
            /** @enum {string} */
            source: "block" | "policy" | "quota" | "all_vms";
            target: components["schemas"]["Target"];
            vms: number;
            what: string;
        };
        Certificate: {
            confirmed: boolean;
            not_after: string;
            serial: number;
        };
        ChangedCase: {
            began: string;
            below_threshold?: boolean;
            case?: components["schemas"]["Case"];
            ceiling: number;
            /** @enum {string} */
            end_reason?: "quiet" | "expected" | "threshold" | "port_closed" | "vm_stopped" | "vm_gone" | "period_over" | "quota_reset" | "quota_changed" | "quota_used" | "closed" | "unconfirmed";
            ended?: string;
            expected?: components["schemas"]["ExpectedTraffic"];
            flood?: string;
            id: string;
            /** @enum {string} */
            kind: "reflection" | "syn_flood" | "fragments" | "icmp_flood" | "udp_flood" | "flood_in" | "volume_in" | "spread_in" | "mail" | "guessing" | "reflection_out" | "syn_flood_out" | "scan" | "fragments_out" | "icmp_flood_out" | "udp_flood_out" | "flood_out" | "volume_out" | "traffic_day" | "traffic_month" | "quota_near" | "quota_used" | "report_guessing" | "report_mail" | "report_scan" | "report_flood" | "report_phishing" | "report_malware" | "report_copyright" | "report_child_abuse" | "report_other";
            name: string;
            network?: string;
            node: string;
            owner?: string;
            peak: number;
            sustained?: number;
            vm: string;
            vms?: number;
        };
        Checklist: {
            advice: components["schemas"]["SetupAdvice"][];
            latest_incidents: components["schemas"]["OpenIncident"][];
            open_incidents: number;
        };
        CodeSecret: {
            secret: string;
            uri: string;
        };
        CodesRequest: {
            code: string;
            password: string;
            secret: string;
        };
        ComposedMail: {
            from: string;
            from_name: string;
            reply_to?: string;
            subject: string;
            text: string;
            type: string;
        };
        ConfigChange: {
            /** @enum {string} */
            action: "create" | "update" | "delete";
            conflict?: string;
            keys: components["schemas"]["ConfigKey"][];
            name?: string;
            secret_changed?: boolean;
            secrets?: string[];
            section: string;
        };
        ConfigExport: {
            config: {
                [key: string]: unknown;
            };
            tables: components["schemas"]["ConfigTable"][];
        };
        ConfigFile: {
            content: string;
            id: string;
            path: string;
        };
        ConfigKey: {
            key: string;
            new?: string;
            old?: string;
        };
        ConfigPlan: {
            changes: components["schemas"]["ConfigChange"][];
            id: string;
            unconfirmed?: string[];
            unlisted: components["schemas"]["ConfigTable"][];
        };
        ConfigRequest: {
            config: {
                [key: string]: unknown;
            };
            force?: boolean;
            overwrite?: boolean;
            plan?: string;
            prune?: boolean;
        };
        ConfigTable: {
            name?: string;
            secrets?: string[];
            section: string;
        };
        Conntrack: {
            entries: number;
            max: number;
        };
        Core: {
            busy: number;
            core: number;
            curve: (number | null)[];
            packets: number | null;
            softirq: number;
            steal: number;
        };
        CorePackets: {
            core: number;
            packets: number;
        };
        Cores: {
            nodes: components["schemas"]["NodeCores"][];
            silent: components["schemas"]["SilentNode"][];
        };
        CountedPageBlock: {
            items: components["schemas"]["Block"][];
            next: string | null;
            total: number;
        };
        CountedPageVM: {
            items: components["schemas"]["VM"][];
            next: string | null;
            total: number;
        };
        Counters: {
            bytes: number;
            packets: number;
        };
        Counting: {
            always: boolean;
        };
        CountingGap: {
            end: string;
            start: string;
            why: string;
        };
        Counts: {
            active_bans?: number;
            active_blocks: number;
            alive: number;
            blocks: number;
            guards: number;
            lost_vms: number;
            nodes: number;
            pending_bans?: number;
            pending_blocks: number;
            vms: number;
            vms_archived?: number;
            vms_gone_expiring?: number;
            vms_gone_kept?: number;
            vms_without_address?: number;
            vms_without_owner?: number;
        };
        Course: {
            every: number;
            passed?: number[];
            values: number[];
        };
        Curve: {
            in: number[];
            out: number[];
        };
        CustomerMail: {
            channel?: string;
            from: string;
            name?: string;
            reply_to?: string;
            signature?: string;
            unpaid?: boolean;
        };
        Departure: {
            waits_for?: string[] | null;
        };
        Detailed: {
            active_blocks?: string[] | null;
            began: string;
            below_threshold?: boolean;
            blocked: boolean;
            blocks?: components["schemas"]["Held"][] | null;
            case?: components["schemas"]["Case"];
            ceiling: number;
            course?: components["schemas"]["Course"];
            /** @enum {string} */
            end_reason?: "quiet" | "expected" | "threshold" | "port_closed" | "vm_stopped" | "vm_gone" | "period_over" | "quota_reset" | "quota_changed" | "quota_used" | "closed" | "unconfirmed";
            ended?: string;
            expected?: components["schemas"]["ExpectedTraffic"];
            flood?: string;
            gate_effect?: components["schemas"]["GateEffect"];
            gated?: boolean;
            id: string;
            /** @enum {string} */
            kind: "reflection" | "syn_flood" | "fragments" | "icmp_flood" | "udp_flood" | "flood_in" | "volume_in" | "spread_in" | "mail" | "guessing" | "reflection_out" | "syn_flood_out" | "scan" | "fragments_out" | "icmp_flood_out" | "udp_flood_out" | "flood_out" | "volume_out" | "traffic_day" | "traffic_month" | "quota_near" | "quota_used" | "report_guessing" | "report_mail" | "report_scan" | "report_flood" | "report_phishing" | "report_malware" | "report_copyright" | "report_child_abuse" | "report_other";
            log?: components["schemas"]["LogLine"][] | null;
            log_cut?: boolean;
            log_problem?: string;
            name: string;
            network?: string;
            node: string;
            on_trial?: boolean;
            owner?: string;
            owner_now?: string;
            peak: number;
            peak_may_be_low?: boolean;
            restriction?: components["schemas"]["Restriction"];
            seen?: components["schemas"]["Seen"];
            sustained?: number;
            victims?: components["schemas"]["Victim"][];
            vm: string;
            vms?: number;
        };
        Details: {
            allvms?: components["schemas"]["BlocksOnAll"];
            answer?: components["schemas"]["VMAnswers"];
            antispoof?: components["schemas"]["AntiSpoofing"];
            billing?: components["schemas"]["VmBilling"];
            move?: components["schemas"]["VMLinks"];
            owners?: components["schemas"]["PastOwners"];
            peers?: components["schemas"]["PeerBlocks"];
            quota?: components["schemas"]["VmQuotas"];
            upstream?: components["schemas"]["VMRoutes"];
        };
        Device: {
            enforceable: boolean;
            listen?: string;
            name: string;
            type: string;
            why?: string;
        };
        Disk: {
            latency: number | null;
            path: string;
            space?: components["schemas"]["Space"];
        };
        DomainState: {
            name: string;
            secure: boolean;
        };
        DropSeries: {
            block?: string;
            bytes: (number | null)[];
            node: string;
            packets: (number | null)[];
            reason?: string;
        };
        Drops: {
            from: string;
            known: components["schemas"]["KnownDrops"][];
            points: number;
            series: components["schemas"]["DropSeries"][];
            silent: components["schemas"]["SilentNode"][];
            step: number;
        };
        Due: {
            at: string;
            block: components["schemas"]["Block"];
            exemption?: components["schemas"]["Exemption"];
            only?: components["schemas"]["Target"];
            only_name?: string;
            /** @enum {string} */
            what: "start" | "end" | "unconfirmed";
        };
        Effect: {
            addresses?: string[];
            /** @enum {string} */
            direction: "both" | "in" | "out";
            except_from?: components["schemas"]["Peers"];
            /** @enum {string} */
            family?: "ipv4" | "ipv6";
            from?: components["schemas"]["Peers"];
            /** @enum {string} */
            kind: "drop" | "reject" | "limit" | "ports" | "redirect" | "gate";
            more_addresses?: number;
            new_only?: boolean;
            ports?: components["schemas"]["Port"][];
            protects?: boolean;
            public_only?: boolean;
            rate?: components["schemas"]["Rate"];
            /** @enum {string} */
            shape: "drop" | "reject" | "redirect" | "new_only" | "ports" | "public_ports" | "limit" | "public_limit" | "gate" | "keep_out" | "keep_out_new" | "keep_out_ports" | "allow_only";
        };
        Egress: {
            blocked?: boolean;
            dns: string;
            forbidden: string[] | null;
            open: number;
            rate: number;
            resolver: string;
        };
        Epoch: {
            at: string;
            /** @enum {string} */
            how: "recover" | "restore";
            node: string;
            settled: boolean;
        };
        ErasedProfiles: {
            erased: number;
            still_billed: number;
        };
        Event: {
            account?: components["schemas"]["Account"];
            actor: string;
            at: string;
            block?: components["schemas"]["Block"];
            exemption?: components["schemas"]["Exemption"];
            fleet?: components["schemas"]["Fleet"];
            guard?: components["schemas"]["Guard"];
            incident?: components["schemas"]["Incident"];
            index: number;
            join_token?: components["schemas"]["JoinToken"];
            list?: components["schemas"]["List"];
            node?: components["schemas"]["Node"];
            object?: components["schemas"]["Object"];
            outside_ban?: boolean;
            session?: components["schemas"]["Session"];
            settings?: components["schemas"]["Settings"];
            token?: components["schemas"]["Token"];
            type: string;
            user?: components["schemas"]["User"];
            vm?: components["schemas"]["VM"];
        };
        Exception: {
            account?: string;
            actor: string;
            block: string;
            created_at: string;
            ends_at?: string;
            id: string;
            note?: string;
            owner?: string;
            remote?: string;
            vm?: string;
        };
        ExceptionList: {
            for_sale: string[];
            items: components["schemas"]["Exception"][];
        };
        ExceptionRequest: {
            account?: string;
            block: string;
            duration?: string;
            note?: string;
            remote?: string;
            vm?: string;
        };
        Exec: {
            command: string[] | null;
            id: string;
            input?: components["schemas"]["Image"];
            place: string;
            user?: string;
        };
        ExecRequest: {
            command: string[];
            replica?: string;
            user?: string;
        };
        Exemption: {
            actor: string;
            blocks?: string[];
            created_at?: string;
            ends_at?: string;
            from: components["schemas"]["ExemptionCause"];
            id: string;
            kinds?: string[];
            note?: string;
            policy?: string;
            revision: number;
            /** @enum {string} */
            source: "grant" | "do_not_block_until" | "protection" | "policy";
            still_applies?: string[];
            subject: components["schemas"]["Target"];
            vm_name?: string;
            what: string;
            while_blocked?: boolean;
        };
        ExemptionCause: {
            author?: string;
            bans?: boolean;
            block?: string;
            direction?: string;
            incident?: string;
            on?: components["schemas"]["Target"];
            ports?: components["schemas"]["Port"][];
            rate?: number;
            reason?: string;
            remote?: string;
        };
        ExemptionChange: {
            duration?: string;
            note?: string;
            until?: string;
        };
        ExemptionRequest: {
            bans?: boolean;
            /** @enum {string} */
            direction?: "both" | "in" | "out";
            duration?: string;
            incident?: string;
            list?: string;
            note?: string;
            ports?: (string | components["schemas"]["Port"])[];
            reason?: string;
            subject: components["schemas"]["Target"];
            until?: string;
        };
        ExemptionResult: {
            actor: string;
            blocks?: string[];
            changed: components["schemas"]["Block"][];
            created_at?: string;
            ends_at?: string;
            from: components["schemas"]["ExemptionCause"];
            id: string;
            kinds?: string[];
            note?: string;
            policy?: string;
            remaining?: components["schemas"]["Block"][];
            restriction?: components["schemas"]["Restriction"];
            revision: number;
            /** @enum {string} */
            source: "grant" | "do_not_block_until" | "protection" | "policy";
            still_applies?: string[];
            subject: components["schemas"]["Target"];
            vm_name?: string;
            what: string;
            while_blocked?: boolean;
        };
        ExpectRequest: {
            destination?: string;
            duration?: string;
            note?: string;
            rate?: number;
        };
        ExpectedTraffic: {
            at: string;
            by: string;
            destination?: string;
            measuring_until?: string;
            rate: number;
            until?: string;
        };
        ExplainedConnection: {
            closed_ports?: components["schemas"]["Port"][];
            depends_on_sender?: string[];
            dst?: string;
            except?: string[];
            nodes: components["schemas"]["NodeExplanation"][];
            path?: string[];
            src?: string;
            /** @enum {string} */
            verdict: "pass" | "drop" | "reject" | "redirect" | "limit" | "unknown";
            why: string;
        };
        ExplainedHold: {
            block: string;
            by: string;
            counters: components["schemas"]["Counters"];
            decides?: boolean;
            depends_on_sender?: boolean;
            direction: string;
            kind: string;
            new_only?: boolean;
            reason: string;
            /** @enum {string} */
            shape?: "drop" | "reject" | "redirect" | "new_only" | "ports" | "public_ports" | "limit" | "public_limit" | "gate" | "keep_out" | "keep_out_new" | "keep_out_ports" | "allow_only";
            since: string;
            started?: boolean;
            target: components["schemas"]["Target"];
            treats: boolean;
        };
        Explanation: {
            connections?: components["schemas"]["ExplainedConnection"][];
            details?: components["schemas"]["Details"];
            exemptions?: components["schemas"]["Exemption"][];
            guarded_source?: components["schemas"]["SourceGuard"];
            guards?: string[];
            holds?: components["schemas"]["ExplainedHold"][];
            nodes?: components["schemas"]["NodeExplanation"][];
            not_in_force?: string;
            not_lifted?: string;
            restriction?: components["schemas"]["Restriction"];
            silent?: components["schemas"]["SilentNode"][];
            syn_proxy?: components["schemas"]["SynProxy"];
            vm?: string;
        };
        Facts: {
            accounts?: number;
            administrator?: string;
            command?: string;
            filter?: string;
            max_addresses?: number;
            max_vms?: number;
            own?: boolean;
            protected?: string;
            sender?: string;
            until?: string;
            voters?: number;
            voters_alive?: number;
        };
        FailedVersion: {
            at: string;
            place: string;
            reason: string;
            version: number;
        };
        FieldError: {
            location: string;
            message: string;
            value?: unknown;
        };
        FixedClaim: {
            account: string;
            at: string;
            blocks: string[];
            id: string;
            incident?: string;
            kind: string;
            name?: string;
            needs_person: boolean;
            vm?: string;
        };
        FixedList: {
            items: components["schemas"]["FixedClaim"][];
        };
        Fleet: {
            authorities: components["schemas"]["Authority"][];
            awaiting: string[];
            epoch: number;
            formed_at: string;
            gossip_keys: components["schemas"]["GossipKey"][];
            id: string;
            revision: number;
            since?: components["schemas"]["Epoch"];
        };
        FleetClock: {
            ahead: boolean;
            now: string;
            rescheduled?: string[] | null;
            review?: string[] | null;
            state_time: string;
        };
        FleetKey: {
            name: string;
            waiting?: string;
        };
        FleetState: {
            blocks: number;
            busiest?: string;
            cores: number;
            first?: string;
            in: number;
            incidents: number;
            load: number;
            nodes: number;
            normal: boolean;
            out: number;
            problems: number;
            since: string;
            vms: number;
        };
        Flow: {
            block?: string;
            bytes: number;
            delivered?: number;
            /** @enum {string} */
            direction: "in" | "out";
            local?: string;
            local_port?: number;
            on_remote?: boolean;
            packets: number;
            protected?: boolean;
            protocol: string;
            remote: string;
            remote_port?: number;
            /** @enum {string} */
            verdict: "pass" | "drop" | "reject" | "redirect" | "limit" | "unknown";
            why: string;
            /** @enum {string} */
            would?: "drop" | "reject" | "redirect" | "limit" | "unknown";
        };
        FlowCapture: {
            all: number;
            began: string;
            flows: components["schemas"]["Flow"][];
            gaps: components["schemas"]["FlowGap"][];
            node: string;
            pcap: string;
            sampling: components["schemas"]["FlowSampling"];
            seconds: number;
            totals: components["schemas"]["FlowTotal"][];
            vm: string;
            watch_only: boolean;
        };
        FlowGap: {
            /** @enum {string} */
            code: "interface" | "device" | "address" | "nat" | "arp" | "tunnel" | "too_many" | "ended";
            text: string;
        };
        FlowSampling: {
            captured: number;
            lost: number;
            one_of: number;
            skipped: number;
        };
        FlowTotal: {
            block?: string;
            bytes: number;
            delivered?: number;
            /** @enum {string} */
            direction: "in" | "out";
            packets: number;
            /** @enum {string} */
            verdict: "pass" | "drop" | "reject" | "redirect" | "limit" | "unknown";
            /** @enum {string} */
            would?: "drop" | "reject" | "redirect" | "limit" | "unknown";
        };
        Flows: {
            all: number;
            began: string;
            flows: components["schemas"]["Flow"][];
            gaps: components["schemas"]["FlowGap"][];
            node: string;
            sampling: components["schemas"]["FlowSampling"];
            seconds: number;
            totals: components["schemas"]["FlowTotal"][];
            vm: string;
            watch_only: boolean;
        };
        Follow: {
            follow: ("name" | "mac" | "address")[];
        };
        Found: {
            accounts: components["schemas"]["FoundAccount"][];
            address_at?: components["schemas"]["AddressAt"];
            addresses: components["schemas"]["FoundAddress"][];
            blocks: components["schemas"]["Block"][];
            lists: components["schemas"]["FoundList"][];
            nodes: components["schemas"]["FoundNode"][];
            services?: components["schemas"]["AccountService"][] | null;
            vms: components["schemas"]["VM"][];
        };
        FoundAccount: {
            blocks: string[];
            id: string;
            label?: string;
            vms: number;
        };
        FoundAddress: {
            blocks: string[];
            had?: components["schemas"]["Tenancy"][];
            prefix: string;
            vms: string[];
        };
        FoundList: {
            name: string;
            note: string;
            size: number;
        };
        FoundNode: {
            id: string;
            name: string;
        };
        Front: {
            addresses: string[] | null;
            app: string;
            backs: components["schemas"]["BackPeer"][] | null;
            cookie?: string;
            domains?: string[] | null;
            egress: components["schemas"]["Egress"];
            id: string;
            links?: components["schemas"]["LinkPeer"][] | null;
            listen: string;
            names?: string[] | null;
            suspended?: components["schemas"]["Suspension"];
            timeout?: number;
            tunnel: number;
            worker?: boolean;
            workers?: components["schemas"]["WorkerRoute"][] | null;
        };
        FrontPeer: {
            addresses: string[] | null;
            endpoint: string;
            id: string;
            key: string;
        };
        FrozenDecision: {
            accounts?: string[] | null;
            all?: boolean;
            keep?: boolean;
        };
        FrozenProfile: {
            account: string;
            differs?: string[] | null;
            email: string;
            fields: string[];
        };
        FrozenProfiles: {
            items: components["schemas"]["FrozenProfile"][];
        };
        GateEffect: {
            dropped: number;
            passed: number;
            /** @enum {string} */
            state: "holds" | "partial" | "idle" | "paused";
        };
        Gateway: {
            bearer?: string;
            body?: string;
            expect?: string;
            from?: string;
            max_connections?: number;
            oauth?: string;
            plain?: boolean;
            url: string;
        };
        GossipKey: {
            id: string;
            /** @enum {string} */
            state: "added" | "primary" | "old";
        };
        Guard: {
            actor: string;
            note: string;
            prefix?: string;
            removed?: boolean;
            revision: number;
            vm?: string;
            why?: string;
        };
        GuardRequest: {
            note?: string;
            prefix?: string;
            vm?: string;
        };
        Guarded: {
            prefix: string;
            why: string;
        };
        HarmCase: {
            accounts?: string[] | null;
            command?: string;
            id: string;
            since: string;
            text: string;
            vm?: string;
        };
        HarmDismissal: {
            ids: string[];
        };
        HarmList: {
            items: components["schemas"]["HarmCase"][];
        };
        Health: {
            nodes: components["schemas"]["NodeHealth"][];
            silent: components["schemas"]["SilentNode"][];
            step: number;
        };
        HealthzOutputBody: {
            status: string;
        };
        Held: {
            block: string;
            by: string;
            kind: string;
            reason: string;
            since: string;
        };
        HomeRequest: {
            bridge?: string;
            here?: boolean;
            mac?: string;
            node?: string;
        };
        HostList: {
            items: components["schemas"]["ListedHost"][];
        };
        HostSettings: {
            own: boolean;
        };
        HostUsage: {
            apps: components["schemas"]["AppUsage"][] | null;
            month: string;
        };
        IDScope: {
            driver: string;
            prefix: string;
            scope?: string;
        };
        IgnoredDestination: {
            destination?: string;
            kinds: string[];
            note?: string;
        };
        IgnoredList: {
            items: components["schemas"]["IgnoredDestination"][];
        };
        Image: {
            digest: string;
            size: number;
            unpacked?: number;
        };
        ImageRequirements: {
            arch: string;
            base?: string;
            base_layers?: string[] | null;
            max_image_bytes: number;
            port: boolean;
            records_source: boolean;
        };
        Impact: {
            addresses: number;
            changed_hands?: components["schemas"]["Tenancy"][];
            count_vms: number;
            guards: components["schemas"]["Guarded"][];
            holder?: components["schemas"]["Target"];
            names?: string[];
            nodes: string[];
            overlaps: components["schemas"]["Block"][];
            services?: components["schemas"]["AccountService"][] | null;
            vms: string[];
        };
        Incident: {
            at: string;
            code: string;
            lasted_ms: number;
            node: string;
            /** @enum {string} */
            severity: "critical" | "warning";
            text: string;
            times: number;
        };
        Incidents: {
            items: components["schemas"]["Listed"][];
            total: number;
        };
        Interval: {
            end: string;
            start: string;
        };
        Invitation: {
            address?: string;
            owner?: string;
            /** @enum {string} */
            role: "back" | "front";
        };
        Invited: {
            id: string;
            token: string;
            until: string;
        };
        InvoiceLine: {
            account?: string;
            added: number;
            allowance: number;
            also_in_account?: boolean;
            also_in_account_in?: number;
            also_in_account_out?: number;
            bytes_in: number;
            bytes_out: number;
            corrected_by?: number[];
            /** @enum {string} */
            counts: "out" | "in" | "both" | "larger";
            end: string;
            excess: number;
            gaps?: components["schemas"]["TrafficGap"][];
            incomplete: string[];
            name?: string;
            p95_in?: number;
            p95_out?: number;
            p95_service_in?: number;
            p95_service_out?: number;
            p95_service_total?: number;
            p95_total?: number;
            purchases?: components["schemas"]["Addition"][];
            service?: components["schemas"]["Interval"][];
            start: string;
            statement?: number;
            used: number;
            vm?: string;
            waived_in: number;
            waived_out: number;
        };
        JoinAnswer: {
            fronts?: string[] | null;
            host: string;
            role: string;
        };
        JoinRequest: {
            arch: string;
            ipv6?: string;
            kernel: string;
            key: string;
            name: string;
            offer: components["schemas"]["Offer"];
            runtime?: string;
            token: string;
        };
        JoinToken: {
            actor: string;
            again?: boolean;
            created_at: string;
            expires_at: string;
            id: string;
            node?: string;
            remote?: boolean;
            /** @enum {string} */
            state: "open" | "used" | "expired";
            used?: number;
            used_at?: string;
            used_by?: string;
            uses?: number;
            zone?: string;
        };
        JoinTokenRequest: {
            again?: boolean;
            node?: string;
            remote?: boolean;
            ttl?: string;
            uses?: number;
            zone?: string;
        };
        JournalEntry: {
            account?: string;
            at: string;
            event: string;
            gone_at?: string;
            name?: string;
            purchase?: components["schemas"]["Addition"];
            since?: string;
            sources?: components["schemas"]["TrafficSource"][];
            terms?: components["schemas"]["QuotaTerms"];
        };
        KeptOut: {
            block: string;
            effect: components["schemas"]["Effect"];
            reason: string;
            target: components["schemas"]["Target"];
            vm_name?: string;
            what: string;
        };
        KeptVolumeList: {
            items: components["schemas"]["KeptVolumeStatus"][];
        };
        KeptVolumeStatus: {
            account?: string;
            app: string;
            at_risk?: boolean;
            fault?: string;
            folders?: string[] | null;
            id: string;
            path: string;
            replaced?: boolean;
            saved?: boolean;
            saving?: boolean;
            since: string;
            size: number;
            until?: string;
        };
        KeyRotation: {
            generation: number;
            resumed: boolean;
        };
        KeyStatus: {
            change?: components["schemas"]["OutsideSecret"][];
            done: boolean;
            generation: number;
            keys?: components["schemas"]["FleetKey"][];
            retired_since?: string[];
            rotated_at?: string;
        };
        KnownDrops: {
            from: string;
            node: string;
        };
        LanguageChange: {
            changed: number;
        };
        LanguageFile: {
            file: string;
        };
        LanguageList: {
            items: components["schemas"]["ListedLanguage"][];
        };
        LibvirtAnswer: {
            allow: boolean;
            reason?: string;
            /** @enum {string} */
            state: "armed" | "not_ready" | "refused" | "noted";
        };
        LibvirtHook: {
            guest: string;
            /** @enum {string} */
            operation: "migrate" | "prepare" | "release";
            xml: string;
        };
        LiftedBans: {
            blocks: string[];
            remaining: components["schemas"]["Block"][];
            unconfirmed?: components["schemas"]["Unconfirmed"][];
        };
        Limits: {
            cpu: number;
            disk: number;
            files: number;
            memory: number;
            processes: number;
        };
        Line: {
            number: number;
            text: string;
            time: string;
        };
        Link: {
            expires_at: string;
            url: string;
        };
        LinkPeer: {
            address: string;
            key: string;
            ports: number[] | null;
        };
        LinkRequest: {
            address?: string;
            name?: string;
            port: number;
            vm: string;
        };
        List: {
            actor: string;
            blocked: boolean;
            blocks: string[];
            hash: string;
            loaded_at?: string;
            name: string;
            note: string;
            only_protects?: boolean;
            origin: string;
            owner: string;
            revision: number;
            size: number;
            source?: components["schemas"]["ListSource"];
        };
        ListGap: {
            from: string;
            list: string;
            too_many?: boolean;
            until: string;
        };
        ListPatchRequest: {
            add?: string[];
            note?: string;
            owner?: string;
            remove?: string[];
        };
        ListPrefixesRequest: {
            prefixes: string[];
        };
        ListProblem: {
            detail: string;
            line: number;
            text: string;
        };
        ListResult: {
            added: number;
            dry_run?: boolean;
            guarded: number;
            impact?: components["schemas"]["Impact"];
            list: components["schemas"]["List"];
            merged: number;
            problems: components["schemas"]["ListProblem"][];
            refused?: string;
            removed: number;
            size: number;
            skipped: number;
            unconfirmed?: string[];
        };
        ListSource: {
            allow_shrink?: boolean;
            checked_at?: string;
            column?: string;
            header?: string;
            interval: string;
            last_error?: string;
            max_bytes: number;
            outside_only?: boolean;
            url: string;
        };
        ListSourceRequest: {
            allow_shrink?: boolean;
            column?: string;
            header?: string;
            interval: string;
            max_bytes?: number;
            outside_only?: boolean;
            url: string;
        };
        Listed: {
            began: string;
            below_threshold?: boolean;
            blocked: boolean;
            case?: components["schemas"]["Case"];
            ceiling: number;
            /** @enum {string} */
            end_reason?: "quiet" | "expected" | "threshold" | "port_closed" | "vm_stopped" | "vm_gone" | "period_over" | "quota_reset" | "quota_changed" | "quota_used" | "closed" | "unconfirmed";
            ended?: string;
            expected?: components["schemas"]["ExpectedTraffic"];
            flood?: string;
            gate_effect?: components["schemas"]["GateEffect"];
            gated?: boolean;
            id: string;
            /** @enum {string} */
            kind: "reflection" | "syn_flood" | "fragments" | "icmp_flood" | "udp_flood" | "flood_in" | "volume_in" | "spread_in" | "mail" | "guessing" | "reflection_out" | "syn_flood_out" | "scan" | "fragments_out" | "icmp_flood_out" | "udp_flood_out" | "flood_out" | "volume_out" | "traffic_day" | "traffic_month" | "quota_near" | "quota_used" | "report_guessing" | "report_mail" | "report_scan" | "report_flood" | "report_phishing" | "report_malware" | "report_copyright" | "report_child_abuse" | "report_other";
            name: string;
            network?: string;
            node: string;
            on_trial?: boolean;
            owner?: string;
            owner_now?: string;
            peak: number;
            restriction?: components["schemas"]["Restriction"];
            sustained?: number;
            vm: string;
            vms?: number;
        };
        ListedAnswer: {
            account?: string;
            automatic?: boolean;
            blocks?: string[];
            by?: string;
            deadline?: string;
            gate_limit?: number;
            gated?: number;
            goes_on: boolean;
            handled?: string;
            in_force?: components["schemas"]["StepInForce"][];
            incident: string;
            kind: string;
            lasts?: string;
            max_vms?: number;
            name: string;
            network?: string;
            on_trial?: boolean;
            owner?: string;
            plan?: string;
            policy: string;
            recommended?: boolean;
            replaced?: {
                [key: string]: number;
            };
            restarts?: number;
            since: string;
            /** @enum {string} */
            state: "proposed" | "acting" | "over" | "stopped" | "refused" | "outdated";
            steps: components["schemas"]["StepRequest"][];
            syn_proxy?: components["schemas"]["Port"][];
            taken?: number;
            taken_steps?: string[];
            trial_from?: string;
            trials?: string[];
            until?: string;
            vm: string;
            vms?: number;
            waiting?: number;
            why?: string;
        };
        ListedHost: {
            address?: string;
            apps: string[];
            free: components["schemas"]["Offer"];
            heard?: string;
            id: string;
            name?: string;
            offer: components["schemas"]["Offer"];
            own?: boolean;
            owner?: string;
            reason?: string;
            /** @enum {string} */
            role: "back" | "front";
            runtime?: string;
            /** @enum {string} */
            state: "invited" | "ready" | "paused" | "silent" | "leaving" | "gone";
            usage?: components["schemas"]["Usage"];
        };
        ListedLanguage: {
            in_english: number;
            loaded: number;
            name: string;
            shipped: boolean;
            tag: string;
        };
        ListedMessage: {
            after?: string;
            answer?: string;
            count: number;
            created: string;
            done?: string;
            events?: components["schemas"]["Occurrence"][] | null;
            gateway?: string;
            id: string;
            next?: string;
            problem?: string;
            recipient: string;
            /** @enum {string} */
            state: "waiting" | "sent" | "failed";
            subject?: string;
            /** @enum {string} */
            topic: "incident" | "decision" | "block" | "problem" | "report" | "exemption" | "volume" | "customer" | "move" | "test";
        };
        ListedNetwork: {
            actor: string;
            ours?: boolean;
            prefix: string;
            shared: boolean;
            since: string;
        };
        ListedRecipe: {
            /** @enum {string} */
            direction: "both" | "in" | "out";
            end?: string;
            id: string;
            /** @enum {string} */
            kind: "drop" | "reject" | "limit" | "ports" | "redirect" | "gate";
            name: string;
            ports?: string;
            public_only?: boolean;
            rate?: string;
            /** @enum {string} */
            rate_unit?: "mbit" | "kbit" | "pps";
            reason: string;
            start?: string;
        };
        LogLine: {
            at: string;
            /** @enum {string} */
            from: "kernel" | "agent";
            node: string;
            text: string;
        };
        LoginMethods: {
            oidc: boolean;
            password: boolean;
        };
        LoginRequest: {
            code?: string;
            password: string;
            user: string;
        };
        MailAudience: {
            by_default: boolean;
            enabled: boolean;
            reachable: string[];
            skipped: string[];
        };
        MailPreview: {
            items: components["schemas"]["ComposedMail"][];
            language: string;
        };
        Memory: {
            available: number;
            huge_pages: number;
            swap_free: number;
            swap_total: number;
            total: number;
        };
        Merge: {
            seed?: components["schemas"]["Image"];
        };
        Messages: {
            items: components["schemas"]["ListedMessage"][];
            total: number;
        };
        Migration: {
            changed_at: string;
            cold?: boolean;
            from: string;
            /** @enum {string} */
            phase: "arming" | "armed" | "live" | "settled" | "aborted";
            started_at: string;
            to: string;
        };
        Moment: {
            actor?: string;
            address?: string;
            addresses?: string[];
            at: string;
            before?: string;
            began?: string;
            block?: string;
            bytes?: number;
            count?: number;
            effect?: components["schemas"]["Effect"];
            ended?: string;
            entry?: string;
            /** @enum {string} */
            event?: "began" | "changed" | "change_failed" | "transferred" | "ended";
            exemption?: components["schemas"]["Exemption"];
            former?: string;
            from?: string;
            id: string;
            incident?: string;
            incident_kind?: string;
            kind?: string;
            more_addresses?: number;
            name?: string;
            node?: string;
            note?: string;
            owner?: string;
            policy?: string;
            reason?: string;
            step?: number;
            target?: components["schemas"]["Target"];
            text?: string;
            /** @enum {string} */
            type: "incident_began" | "incident_ended" | "block_set" | "block_agreed" | "block_started" | "block_changed" | "block_paused" | "block_lifted" | "block_ended" | "vm_new" | "vm_moved" | "vm_lost" | "vm_gone" | "problem" | "login" | "policy" | "second_address" | "dns" | "takeover" | "service" | "problem_over" | "agent_killed" | "no_quorum" | "node_joined" | "node_drained" | "node_undrained" | "node_retired" | "host" | "owner" | "exception" | "quota" | "quota_added" | "quota_reset" | "fixed" | "exemption" | "mail_sent" | "mail_failed" | "list_entered" | "list_left" | "list_had";
            unblock_note?: string;
            until?: string;
            vm?: string;
            what?: string;
        };
        Move: {
            began: string;
            by: string;
            ended?: string;
            from: string;
            incident?: string;
            phases: components["schemas"]["MovePhase"][];
            second?: string;
            silence_ms?: number;
            silent?: boolean;
            /** @enum {string} */
            state: "asked" | "migrating" | "done" | "failed";
            to: string;
            vm: string;
            why?: string;
        };
        MovePhase: {
            after_ms: number;
            /** @enum {string} */
            phase: "arming" | "armed" | "live" | "settled" | "aborted";
        };
        MoveRequest: {
            to: string;
        };
        NIC: {
            addresses: string[];
            enforceable: boolean;
            mac: string;
            network?: string;
            tap: string;
        };
        Named: {
            columns?: components["schemas"]["TextColumn"][];
            items: components["schemas"]["NamedThing"][];
            unknown: string[];
        };
        NamedGateway: {
            bearer?: string;
            body?: string;
            expect?: string;
            from?: string;
            id: string;
            max_connections?: number;
            oauth?: string;
            plain?: boolean;
            url: string;
        };
        NamedPolicy: {
            account?: string;
            generation?: number;
            hidden?: boolean;
            hidden_by?: components["schemas"]["PolicyOverlap"][];
            /** @default 10m */
            lasts: string;
            /** @default 10 */
            max_vms: number;
            min_duration?: string;
            /**
             * @default tell
             * @enum {string}
             */
            mode: "tell" | "propose" | "act";
            name: string;
            on?: string[];
            steps?: components["schemas"]["StepRequest"][];
            trial?: boolean;
            vm?: string;
            vm_name?: string;
            warning?: string;
        };
        NamedRecipient: {
            account?: string;
            address: string;
            /** @enum {string} */
            channel: "email" | "sms" | "webhook" | "chat";
            id: string;
            /**
             * @default en
             * @enum {string}
             */
            language: "en" | "ru";
            secret?: string;
            time_zone?: string;
        };
        NamedRule: {
            by?: string[] | null;
            days?: string;
            events: string[];
            generation?: number;
            hours?: string;
            id: string;
            nodes?: string[] | null;
            owners?: string[] | null;
            recipients: string[];
            warning?: string;
        };
        NamedThing: {
            blocked: boolean;
            context?: string;
            name?: string;
            only_protects?: boolean;
            outside?: boolean;
            owner?: string;
            sure: boolean;
            target: components["schemas"]["Target"];
            text: string;
            vms: number;
        };
        Network: {
            force?: boolean;
            ours?: boolean;
            prefix: string;
            shared: boolean;
        };
        NetworkCard: {
            dropped: number;
            errors: number;
            lost: number;
            name: string;
            packets: number;
        };
        Networks: {
            items: components["schemas"]["ListedNetwork"][];
        };
        NeutronNetworks: {
            networks?: string[] | null;
        };
        NeutronRequest: {
            application_credential_id?: string;
            application_credential_name?: string;
            application_credential_secret?: string;
            auth_url: string;
            ca?: string;
            /** @enum {string} */
            interface?: "public" | "internal" | "admin";
            networks?: string[] | null;
            password?: string;
            project_domain_id?: string;
            project_domain_name?: string;
            project_id?: string;
            project_name?: string;
            region_name?: string;
            system_scope?: boolean;
            user_domain_id?: string;
            user_domain_name?: string;
            user_id?: string;
            username?: string;
        };
        NeutronStatus: {
            accounts: number;
            auth_url?: string;
            connected: boolean;
            error?: string;
            networks?: string[];
            prefixes: string[];
            read_at?: string;
            revision?: number;
            vms: number;
        };
        NewAccountToken: {
            id: string;
            token: string;
        };
        NewJoinToken: {
            actor: string;
            address: string;
            again?: boolean;
            created_at: string;
            expires_at: string;
            id: string;
            node?: string;
            remote?: boolean;
            /** @enum {string} */
            state: "open" | "used" | "expired";
            token: string;
            used?: number;
            used_at?: string;
            used_by?: string;
            uses?: number;
            zone?: string;
        };
        NewToken: {
            actor: string;
            created_at: string;
            endless_blocks?: number;
            expired?: boolean;
            expires_at?: string;
            from?: string[];
            last_from?: string;
            last_used?: string;
            name: string;
            old_secrets?: components["schemas"]["OldSecret"][];
            revision: number;
            rotated_at?: string;
            rotated_by?: string;
            /** @enum {string} */
            scope: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics" | "reporter" | "blocker";
            secret: string;
            unconfirmed?: boolean;
        };
        Node: {
            address?: string;
            addresses: string[];
            api?: string;
            applied_index: number;
            certificate?: components["schemas"]["Certificate"];
            clock_offset_ms?: number;
            enforced_index: number;
            format?: number;
            gossip?: string;
            healthy: boolean;
            id: string;
            id_scopes?: components["schemas"]["IDScope"][];
            joined_at?: string;
            last_heard?: string;
            leader: boolean;
            name: string;
            needed_by?: string[] | null;
            needed_for_quorum?: boolean;
            problem?: string;
            remote?: boolean;
            revision: number;
            /** @enum {string} */
            role: "leader" | "voter" | "follower";
            round_trip_ms?: number;
            /** @enum {string} */
            state?: "active" | "drained" | "retired";
            version: string;
            vms: number;
            voter: boolean;
            wiped_at?: string;
            zone?: string;
        };
        NodeBackup: {
            at?: string;
            bytes?: number;
            error?: string;
            file?: string;
            missing?: string;
            node: string;
        };
        NodeCores: {
            interfaces: components["schemas"]["CardCores"][];
            node: string;
            packets: components["schemas"]["CorePackets"][];
        };
        NodeExplanation: {
            applied_index: number;
            enforced_index: number;
            guards?: string[];
            holds: components["schemas"]["ExplainedHold"][];
            node: string;
            /** @enum {string} */
            verdict: "pass" | "drop" | "reject" | "redirect" | "limit" | "unknown";
            why: string;
        };
        NodeHealth: {
            backlog?: components["schemas"]["Backlog"];
            conntrack?: components["schemas"]["Conntrack"];
            cpu?: components["schemas"]["CPU"];
            disks: components["schemas"]["Disk"][];
            memory?: components["schemas"]["Memory"];
            nics: components["schemas"]["NetworkCard"][];
            node: string;
            pressure: components["schemas"]["Pressure"];
            services: components["schemas"]["Service"][];
            unknown: components["schemas"]["Unknown"][];
            until: string;
        };
        NodeOverview: {
            arriving: number;
            held: number;
            id: string;
            lost: number;
            migrating: number;
            running: number;
            stopped: number;
            vms: number;
        };
        NodePatch: {
            remote: boolean;
        };
        NodeProblem: {
            code: string;
            node: string;
            /** @enum {string} */
            severity: "critical" | "warning";
            since?: string;
            text: string;
        };
        NodeRecord: {
            database: string;
            error?: string;
            lag: number;
            lost: number;
            node: string;
            waiting: number;
            written: number;
        };
        NodeRouter: {
            node: string;
            peer: string;
            peer_as: number;
            routes: components["schemas"]["RouterRoute"][];
            since?: string;
            why?: string;
        };
        NodeStanding: {
            alive: boolean;
            applied_index: number;
            enforced_index: number;
            healthy: boolean;
            id: string;
            leader: boolean;
            problem?: string;
            voter: boolean;
        };
        NodeUplink: {
            curve: components["schemas"]["Curve"];
            in: components["schemas"]["Rates"];
            lost_in: number;
            lost_out: number;
            name: string;
            node: string;
            out: components["schemas"]["Rates"];
            speed: number;
        };
        NotCutOff: {
            name?: string;
            node: string;
            vm: string;
            why: string;
            /** @enum {string} */
            why_code?: "agent_silent" | "unconfirmed" | "no_member" | "unidentified";
        };
        Object: {
            id: string;
            kind: string;
            revision: number;
        };
        Occurrence: {
            at: string;
            block?: string;
            blocked?: boolean;
            by?: string;
            /** @enum {string} */
            check?: "confirmed" | "not_seen" | "not_measurable";
            customer_link?: string;
            cut_off?: boolean;
            done?: string;
            end_reason?: string;
            ends?: string;
            exemption?: components["schemas"]["Exemption"];
            former?: boolean;
            incident?: string;
            index?: number;
            kind?: string;
            link?: string;
            name?: string;
            node?: string;
            owner?: string;
            peak?: number;
            policy?: string;
            starts?: string;
            state?: components["schemas"]["FleetState"];
            target?: string;
            text?: string;
            to_owner?: boolean;
            /** @enum {string} */
            type: "incident" | "incident_over" | "incident_fixed" | "decision" | "block_set" | "block_started" | "block_lifted" | "block_ended" | "problem" | "problem_over" | "hourly" | "daily" | "test" | "exemption_granted" | "exemption_ending" | "exemption_ended" | "volume_full" | "move_done" | "move_still_away";
            vm?: string;
        };
        Offer: {
            cpu: number;
            disk: number;
            memory: number;
        };
        OldSecret: {
            expired?: boolean;
            expires_at: string;
            last_from?: string;
            last_used?: string;
        };
        OpenIncident: {
            id: string;
            kind: string;
            subject: string;
        };
        OtherBlock: {
            block: string;
            ends_at?: string;
            reason: string;
        };
        Outcome: {
            account?: components["schemas"]["Account"];
            bans?: components["schemas"]["LiftedBans"];
            block?: components["schemas"]["Block"];
            blocks?: components["schemas"]["Block"][];
            exemption?: components["schemas"]["ExemptionResult"];
            guard?: components["schemas"]["Guard"];
            list?: components["schemas"]["List"];
            problem?: components["schemas"]["Problem"];
            settings?: components["schemas"]["Settings"];
            status: number;
            vm?: components["schemas"]["VM"];
        };
        OutsideSecret: {
            advice: string;
            names: string[];
            tracked: boolean;
            what: string;
        };
        Overview: {
            index: number;
            nodes: components["schemas"]["NodeOverview"][];
            vms?: components["schemas"]["VMOverview"][];
        };
        OwnerEffect: {
            effect?: components["schemas"]["Effect"];
            id?: string;
            kind: string;
        };
        Owners: {
            items: components["schemas"]["Tenancy"][];
            since?: string;
        };
        PageAccount: {
            items: components["schemas"]["Account"][];
            next: string | null;
            total: number;
        };
        PageAuditRecord: {
            items: components["schemas"]["AuditRecord"][];
            next: string | null;
        };
        PageBillingService: {
            items: components["schemas"]["BillingService"][];
            next: string | null;
        };
        PageBlock: {
            items: components["schemas"]["Block"][];
            next: string | null;
        };
        PageDue: {
            items: components["schemas"]["Due"][];
            next: string | null;
        };
        PageExemption: {
            items: components["schemas"]["Exemption"][];
            next: string | null;
        };
        PageGuard: {
            items: components["schemas"]["Guard"][];
            next: string | null;
        };
        PageInvoiceLine: {
            items: components["schemas"]["InvoiceLine"][];
            next: string | null;
        };
        PageJoinToken: {
            items: components["schemas"]["JoinToken"][];
            next: string | null;
        };
        PageList: {
            items: components["schemas"]["List"][];
            next: string | null;
        };
        PageNode: {
            items: components["schemas"]["Node"][];
            next: string | null;
        };
        PageSession: {
            items: components["schemas"]["Session"][];
            next: string | null;
        };
        PageToken: {
            items: components["schemas"]["Token"][];
            next: string | null;
        };
        PageTrafficStatement: {
            items: components["schemas"]["TrafficStatement"][];
            next: string | null;
        };
        PageUser: {
            items: components["schemas"]["User"][];
            next: string | null;
        };
        ParsedTime: {
            at?: string;
            detail?: string;
            duration?: string;
            problem?: string;
            seconds?: number;
            until?: string;
            zoned?: boolean;
        };
        PasswordRequest: {
            new: string;
            old: string;
        };
        PastOwners: {
            addresses: components["schemas"]["Tenancy"][];
            vm: components["schemas"]["Tenancy"][];
        };
        PastRates: {
            bytes: (number | null)[];
            connections: (number | null)[];
            packets: (number | null)[];
        };
        PastTraffic: {
            from: string;
            in: components["schemas"]["PastRates"];
            mail: (number | null)[];
            out: components["schemas"]["PastRates"];
            points: number;
            silent: components["schemas"]["SilentNode"][];
            step: number;
        };
        PeerBlock: {
            adds_up_with?: string[];
            applies: boolean;
            block: string;
            by_support?: boolean;
            effect: components["schemas"]["Effect"];
            ends_at?: string;
            former_owner?: string;
            not_in_force?: string;
            reason: string;
            replaced_on?: components["schemas"]["Port"][];
            starts_at?: string;
            target: components["schemas"]["Target"];
            what: string;
        };
        PeerBlocks: {
            blocks: components["schemas"]["PeerBlock"][];
        };
        Peers: {
            list?: string;
            prefixes?: string[];
        };
        PeriodList: {
            items: components["schemas"]["QuotaPeriod"][];
        };
        Place: {
            backs?: components["schemas"]["BackState"][] | null;
            crash?: string;
            crashes?: number;
            domains?: components["schemas"]["DomainState"][] | null;
            evicted?: boolean;
            exit?: number;
            id: string;
            key: string;
            level?: number;
            log?: components["schemas"]["Line"][] | null;
            reason?: string;
            sick?: boolean;
            state: string;
            suspended?: boolean;
            used: components["schemas"]["Used"];
            version?: number;
            volume?: components["schemas"]["VolumeState"];
            volume_use?: components["schemas"]["VolumeUse"];
            workers?: components["schemas"]["WorkerRoute"][] | null;
        };
        Policies: {
            items: components["schemas"]["NamedPolicy"][];
            recommended?: components["schemas"]["NamedPolicy"][];
            revisions?: {
                [key: string]: number;
            };
            steps: components["schemas"]["AddedStep"][];
        };
        PolicyConflict: {
            on: string[];
            policy: string;
            removed?: boolean;
        };
        PolicyOverlap: {
            on: string[];
            policy: string;
        };
        PolicyPreview: {
            conflicts?: components["schemas"]["PolicyConflict"][];
            hidden_by?: components["schemas"]["PolicyOverlap"][];
            incidents: components["schemas"]["Would"][];
            others: number;
        };
        PolicyRequest: {
            account?: string;
            generation?: number;
            readonly hidden?: unknown;
            hidden_by?: components["schemas"]["PolicyOverlap"][];
            /** @default 10m */
            lasts: string;
            /** @default 10 */
            max_vms: number;
            min_duration?: string;
            /**
             * @default tell
             * @enum {string}
             */
            mode: "tell" | "propose" | "act";
            readonly name?: unknown;
            on?: string[];
            steps?: components["schemas"]["StepRequest"][];
            trial?: boolean;
            vm?: string;
            readonly vm_name?: unknown;
            warning?: string;
        };
        Port: {
            from?: number;
            protocol: string;
            to?: number;
        };
        Pressure: {
            cpu?: components["schemas"]["Stall"];
            io?: components["schemas"]["Stall"];
            memory?: components["schemas"]["Stall"];
        };
        Preview: {
            impact?: components["schemas"]["Impact"];
            would: components["schemas"]["Outcome"];
        };
        Problem: {
            /** @enum {string} */
            cause?: "vm_not_found";
            code: string;
            detail: string;
            errors?: components["schemas"]["FieldError"][];
            facts?: components["schemas"]["Facts"];
            instance?: string;
            status: number;
            title: string;
            type: string;
        };
        ProfileChange: {
            account: string;
            email?: string;
            language?: string;
            name?: string;
        };
        ProfileChanges: {
            check_only?: boolean;
            import?: boolean;
            items: components["schemas"]["ProfileChange"][];
        };
        ProfileErasure: {
            accounts?: string[] | null;
            sent_by?: string;
        };
        ProfileProblem: {
            account: string;
            problem: string;
        };
        ProfilesResult: {
            changed: number;
            kept?: string[] | null;
            problems: components["schemas"]["ProfileProblem"][];
            without_vm?: string[] | null;
        };
        QuotaChanges: {
            items: components["schemas"]["JournalEntry"][];
        };
        QuotaDay: {
            bytes_in: number;
            bytes_out: number;
            day: string;
            owner?: string;
            vm: string;
            waived_in: number;
            waived_out: number;
        };
        QuotaList: {
            items: components["schemas"]["TrafficQuota"][];
            silent: components["schemas"]["SilentNode"][];
        };
        QuotaPeriod: {
            allowed: number;
            bytes_in: number;
            bytes_out: number;
            days?: components["schemas"]["QuotaDay"][];
            end: string;
            incomplete: string[];
            start: string;
            used: number;
            waived_in: number;
            waived_out: number;
        };
        QuotaTerms: {
            bits_per_second?: number;
            bytes: number;
            /** @enum {string} */
            counts?: "out" | "in" | "both" | "larger";
            day?: number;
            /** @enum {string} */
            then?: "bill" | "limit" | "block";
            zone?: string;
        };
        Rate: {
            bits_per_second?: number;
            packets_per_second?: number;
        };
        Rates: {
            bytes: number;
            connections: number;
            packets: number;
        };
        ReadyzOutputBody: {
            ready: boolean;
        };
        Reblock: {
            actor: string;
            /** @enum {string} */
            by: "sync" | "policy";
            max_grace?: string;
        };
        Receipt: {
            at: string;
            index: number;
            node: string;
        };
        Receipts: {
            complete: boolean;
            enforced_index: number;
            index: number;
            not_cut_off?: components["schemas"]["NotCutOff"][];
            receipts: components["schemas"]["Receipt"][];
            restriction?: components["schemas"]["Restriction"];
            still_blocked?: components["schemas"]["StillBlocked"][];
            unconfirmed: components["schemas"]["Unconfirmed"][];
        };
        Recipe: {
            /** @enum {string} */
            direction: "both" | "in" | "out";
            end?: string;
            /** @enum {string} */
            kind: "drop" | "reject" | "limit" | "ports" | "redirect" | "gate";
            name: string;
            ports?: string;
            public_only?: boolean;
            rate?: string;
            /** @enum {string} */
            rate_unit?: "mbit" | "kbit" | "pps";
            reason: string;
            start?: string;
        };
        Recipes: {
            items: components["schemas"]["ListedRecipe"][];
        };
        Recipient: {
            account?: string;
            address: string;
            /** @enum {string} */
            channel: "email" | "sms" | "webhook" | "chat";
            /**
             * @default en
             * @enum {string}
             */
            language: "en" | "ru";
            secret?: string;
            time_zone?: string;
        };
        ReconcileResult: {
            accepts_addresses?: boolean;
            blocked: number;
            changed: number;
            dry_run?: boolean;
            ignored_columns?: string[];
            kept: number;
            lifted: number;
            missing?: string[];
            not_cut_off?: components["schemas"]["NotCutOff"][];
            problem?: components["schemas"]["Problem"];
            refused: number;
            replaced?: string[];
            results: components["schemas"]["BulkResult"][];
            services: components["schemas"]["ServiceResult"][];
            still_blocked?: components["schemas"]["StillBlocked"][];
            titles?: string[];
            trusts_addresses?: boolean;
            trusts_names?: boolean;
            unconfirmed?: string[];
            vanished?: string[];
            warnings?: string[];
        };
        Record: {
            nodes: components["schemas"]["NodeRecord"][];
            silent: components["schemas"]["SilentNode"][];
        };
        RecoveryCodes: {
            recovery: string[];
        };
        RedirectPage: {
            link: string;
            text: string;
            title: string;
        };
        Report: {
            level?: number;
            places: components["schemas"]["Place"][] | null;
            revision: string;
            terms?: components["schemas"]["Terms"];
        };
        ReportList: {
            items: components["schemas"]["AbuseReport"][];
            silent: components["schemas"]["SilentNode"][];
            total: number;
        };
        ReportSettings: {
            keep_days?: number;
            quiet?: string;
        };
        ReportedService: {
            addresses?: string[] | null;
            client?: string;
            error?: string;
            id: string;
            note?: string;
            /** @enum {string} */
            state: "active" | "suspended" | "ended" | "unmanaged";
            vm?: string;
        };
        ResolvedProfiles: {
            resolved: number;
        };
        Restriction: {
            by?: components["schemas"]["BlockedBy"][];
            details?: components["schemas"]["RestrictionDetails"];
            effects: components["schemas"]["Effect"][];
            kept_out_by?: components["schemas"]["KeptOut"][];
            /** @enum {string} */
            level: "none" | "partial" | "full";
            node?: string;
            not_in_force?: string;
            not_lifted?: string;
            only_protects?: boolean;
            planned?: components["schemas"]["BlockedBy"][];
            starts?: string;
            /** @enum {string} */
            verdict: "online" | "stopped" | "planned" | "restricted" | "cut_off" | "uncertain" | "not_enforced";
            what: string[];
            /** @enum {string} */
            why_code?: "agent_silent" | "unconfirmed" | "no_member" | "unidentified";
        };
        RestrictionDetails: {
            active: components["schemas"]["Cause"][];
            anti_spoofing: number;
            more?: number;
            planned: components["schemas"]["Cause"][];
            running: number;
            /** @enum {string} */
            state: "online" | "stopped" | "restricted" | "cut_off" | "uncertain" | "not_enforced";
            unseen?: number;
            vms: number;
        };
        ResumeRequest: {
            only?: components["schemas"]["Target"];
        };
        RetireRequest: {
            force?: boolean;
        };
        RotationRequest: {
            again?: boolean;
        };
        RouteLimit: {
            bits: number;
            packets: number;
        };
        RouterRoute: {
            at?: string;
            by: string[];
            route: string;
            why?: string;
        };
        Rule: {
            by?: string[] | null;
            days?: string;
            events: string[];
            generation?: number;
            hours?: string;
            nodes?: string[] | null;
            owners?: string[] | null;
            recipients: string[];
        };
        Seen: {
            all_destinations: number;
            all_sources: number;
            at: string;
            bytes?: number;
            destinations: components["schemas"]["Share"][];
            from_ports: components["schemas"]["Share"][];
            length: number;
            node: string;
            one_of: number;
            packets: number;
            problem?: string;
            sources: components["schemas"]["Share"][];
            to_ports: components["schemas"]["Share"][];
        };
        SeenList: {
            items: components["schemas"]["SeenMark"][];
        };
        SeenMark: {
            at: string;
            by: string;
            key: string;
            level: number;
            until: string;
        };
        SeenRequest: {
            key: string;
            level: number;
        };
        Service: {
            down: boolean;
            name: string;
            state: string;
        };
        ServiceResult: {
            id: string;
            /** @enum {string} */
            match: "bound" | "shared" | "none" | "gone" | "reassigned" | "uncertain";
            new_owner?: string;
            outdated?: boolean;
            problem?: string;
            stale_name?: boolean;
            urgent?: boolean;
            vm?: string;
        };
        Session: {
            created_at: string;
            current?: boolean;
            display_name?: string;
            expired?: boolean;
            expires_at: string;
            /** @enum {string} */
            factor?: "code" | "recovery";
            from: string;
            id: string;
            idle: string;
            last_used: string;
            /** @enum {string} */
            scope: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics";
            user: string;
        };
        Settings: {
            /** @enum {string} */
            admin_codes?: "on" | "off";
            /** @enum {string} */
            all_codes?: "on" | "off";
            billing_grace?: string;
            forget_vms_after?: string;
            max_addresses: number;
            max_vms: number;
            min_list_share?: number;
            operator_grace?: string;
            redirect: components["schemas"]["RedirectPage"];
            replace_voter_after?: string;
            revision: number;
            session_idle?: string;
            session_lifetime?: string;
            /** @enum {string} */
            source_guard?: "on" | "off" | "report";
            /** @enum {integer} */
            voters?: 1 | 3 | 5 | 7;
        };
        SettingsRequest: {
            /** @enum {string} */
            admin_codes?: "on" | "off";
            /** @enum {string} */
            all_codes?: "on" | "off";
            billing_grace?: string;
            forget_vms_after?: string;
            max_addresses: number;
            max_vms: number;
            min_list_share?: number;
            operator_grace?: string;
            redirect: components["schemas"]["RedirectPage"];
            replace_voter_after?: string;
            readonly revision?: unknown;
            session_idle?: string;
            session_lifetime?: string;
            /** @enum {string} */
            source_guard?: "on" | "off" | "report";
            /** @enum {integer} */
            voters?: 1 | 3 | 5 | 7;
        };
        SettleRequest: {
            epoch: number;
        };
        Settled: {
            epoch: number;
        };
        Setup: {
            gateways: components["schemas"]["NamedGateway"][];
            recipients: components["schemas"]["NamedRecipient"][];
            revisions?: {
                [key: string]: number;
            };
            rules: components["schemas"]["NamedRule"][];
        };
        SetupAdvice: {
            code: string;
            command: string;
            text: string;
        };
        Share: {
            of: string;
            percent: number;
            proven?: boolean;
        };
        SharedAddress: {
            name?: string;
            owner?: string;
            prefix: string;
            vm: string;
        };
        SharedClients: {
            actor: string;
            shared: boolean;
        };
        Sighting: {
            at: string;
            epoch: number;
            node: string;
            phase: string;
        };
        SilentNode: {
            node: string;
            why: string;
        };
        Site: {
            contact?: string;
            language?: string;
            name: string;
            pay_url?: string;
            time_zone?: string;
            url: string;
            /** @default 14 */
            valid_days: number;
        };
        SiteCertificate: {
            chain: string[] | null;
            id: string;
            key: string;
        };
        SourceGuard: {
            addresses: boolean;
            dropped: components["schemas"]["Counters"];
            macs: boolean;
            node?: string;
            why?: string;
        };
        Space: {
            free: number;
            left: number;
            total: number;
        };
        SpoofedSource: {
            address?: string;
            allowed?: boolean;
            dropped: boolean;
            /** @enum {string} */
            kind: "mac" | "address" | "dhcp_server" | "router" | "vlan" | "other";
            last_seen: string;
            mac?: string;
            packets: number;
        };
        SpoofingOverview: {
            checked: number;
            items: components["schemas"]["SpoofingVM"][];
            only_mac: number;
            silent: components["schemas"]["SilentNode"][];
        };
        SpoofingVM: {
            last_seen: string;
            /** @enum {string} */
            mode: "on" | "report";
            more?: number;
            name?: string;
            node: string;
            sources: components["schemas"]["SpoofedSource"][];
            vm: string;
        };
        Stall: {
            full: number | null;
            some: number;
        };
        Standing: {
            age_ms: number;
            at: string;
            caught_up: boolean;
            commit_index: number;
            epoch: number;
            fleet: string;
            gone: string[];
            index: number;
            leader: string;
            node: string;
            nodes: components["schemas"]["NodeStanding"][];
            quorum: boolean;
            term: number;
            /** @enum {string} */
            type: "standing";
            version: string;
        };
        Status: {
            age_ms: number;
            caught_up: boolean;
            commit_index: number;
            counts: components["schemas"]["Counts"];
            enforced_index: number;
            index: number;
            leader: string;
            needed_by?: string[] | null;
            node: string;
            node_enforced_index: number;
            problems: components["schemas"]["NodeProblem"][];
            quorum: boolean;
            state_hash: string;
            term: number;
            upgrade?: components["schemas"]["Upgrade"];
            version: string;
        };
        StepInForce: {
            kind: string;
            parameter?: string;
        };
        StepRequest: {
            after?: string;
            /** @enum {string} */
            direction?: "both" | "in" | "out";
            kind: string;
            parameter?: string;
            ports?: (string | components["schemas"]["Port"])[];
            public_only?: boolean;
            rate?: components["schemas"]["Rate"];
            redirect_to?: string;
        };
        StillBlocked: {
            by?: components["schemas"]["BlockedBy"][];
            name?: string;
            node: string;
            other_reasons?: boolean;
            vm: string;
            why?: string;
            /** @enum {string} */
            why_code?: "agent_silent" | "unconfirmed" | "no_member" | "unidentified";
        };
        StoppedDebtor: {
            account?: string;
            service?: string;
            target: components["schemas"]["Target"];
            vm_name?: string;
        };
        StoppedDebtors: {
            accounts: number;
            at_once: boolean;
            digest: string;
            items: components["schemas"]["StoppedDebtor"][];
        };
        StoredImage: {
            arch: string;
            digest: string;
            ports?: number[] | null;
            size: number;
            volumes?: string[] | null;
        };
        Successor: {
            blocks: string[];
            by?: string;
            gone: string;
            name: string;
            owner?: string;
            same: ("name" | "mac" | "address")[];
            settings?: string[];
            since: string;
            /** @enum {string} */
            state: "asked" | "following" | "followed" | "declined";
            vm: string;
            why?: string;
        };
        Successors: {
            follow: ("name" | "mac" | "address")[];
            items: components["schemas"]["Successor"][];
        };
        Suspension: {
            language?: string;
            link?: string;
            text?: string;
            title?: string;
        };
        SynProxy: {
            node: string;
            ports: components["schemas"]["Port"][];
            why?: string;
        };
        SyncResult: {
            blocked: number;
            changed: number;
            dry_run?: boolean;
            ignored_columns?: string[];
            kept: number;
            lifted: number;
            not_cut_off?: components["schemas"]["NotCutOff"][];
            problem?: components["schemas"]["Problem"];
            refused: number;
            results: components["schemas"]["BulkResult"][];
            still_blocked?: components["schemas"]["StillBlocked"][];
            titles?: string[];
            unconfirmed?: string[];
        };
        TakenReport: {
            id: string;
            report?: components["schemas"]["AbuseReport"];
        };
        Target: {
            account?: string;
            all_vms?: boolean;
            list?: string;
            prefix?: string;
            to_account?: string;
            to_vm?: string;
            vm?: string;
        };
        TaskRequest: {
            command: string[];
        };
        Tenancy: {
            addresses: string[];
            assignments?: components["schemas"]["AssignedAddress"][];
            earlier?: boolean;
            from: string;
            name?: string;
            owner?: string;
            until?: string;
            vm: string;
        };
        Terms: {
            offer: components["schemas"]["Offer"];
            paused?: string;
            refused?: string[] | null;
        };
        TestResult: {
            answer: string;
            gateway?: string;
            sent: boolean;
        };
        Text: {
            column?: number;
            text: string;
        };
        TextColumn: {
            example: string;
            name?: string;
            number: number;
        };
        ThresholdOverride: {
            actor: string;
            changed_at: string;
            id: string;
            thresholds: {
                [key: string]: number;
            };
            vm_name?: string;
        };
        ThresholdOverrides: {
            items: components["schemas"]["ThresholdOverride"][];
        };
        Timeline: {
            incomplete?: boolean;
            items: components["schemas"]["Moment"][];
            list_gaps?: components["schemas"]["ListGap"][];
            next: string | null;
            since: string;
            until: string;
        };
        Token: {
            actor: string;
            created_at: string;
            endless_blocks?: number;
            expired?: boolean;
            expires_at?: string;
            from?: string[];
            last_from?: string;
            last_used?: string;
            name: string;
            old_secrets?: components["schemas"]["OldSecret"][];
            revision: number;
            rotated_at?: string;
            rotated_by?: string;
            /** @enum {string} */
            scope: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics" | "reporter" | "blocker";
            unconfirmed?: boolean;
        };
        TokenRequest: {
            expires_at?: string;
            from?: string[];
            name: string;
            /** @enum {string} */
            scope: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics" | "reporter" | "blocker";
        };
        TokenRotation: {
            expires_at?: string;
            never_expires?: boolean;
            overlap?: string;
        };
        Traffic: {
            all: number;
            silent: components["schemas"]["SilentNode"][];
            step: number;
            uncounted: components["schemas"]["Uncounted"][];
            uplinks: components["schemas"]["NodeUplink"][];
            vms: components["schemas"]["Busy"][];
        };
        TrafficAmount: {
            bytes_in: number;
            bytes_out: number;
            used: number;
            waived_in: number;
            waived_out: number;
        };
        TrafficCounting: {
            always: boolean;
            counting: boolean;
        };
        TrafficDay: {
            bytes_in: number;
            bytes_out: number;
            day: string;
            gap?: boolean;
            used: number;
            waived_in: number;
            waived_out: number;
        };
        TrafficDays: {
            counting: boolean;
            lines: components["schemas"]["TrafficLine"][];
        };
        TrafficGap: {
            end: string;
            start: string;
            vm?: string;
            why: string;
        };
        TrafficLine: {
            account?: string;
            added: number;
            allowance: number;
            also_in_account?: boolean;
            bytes_in: number;
            bytes_out: number;
            corrected_by?: number[];
            /** @enum {string} */
            counts: "out" | "in" | "both" | "larger";
            days?: components["schemas"]["TrafficDay"][];
            end: string;
            excess: number;
            gaps?: components["schemas"]["CountingGap"][];
            incomplete: string[];
            late?: components["schemas"]["TrafficAmount"];
            name?: string;
            other_vms?: components["schemas"]["TrafficAmount"];
            start: string;
            statement?: number;
            undated?: components["schemas"]["TrafficAmount"];
            used: number;
            vm?: string;
            vms?: components["schemas"]["TrafficShare"][];
            waived_in: number;
            waived_out: number;
            zone: string;
        };
        TrafficOfMonth: {
            counting: boolean;
            incomplete: string[];
            items: components["schemas"]["TrafficOfVM"][];
            month: string;
        };
        TrafficOfVM: {
            account?: string;
            added?: number;
            bytes_in: number;
            bytes_out: number;
            incomplete?: string;
            name?: string;
            successor?: string;
            vm: string;
            waived_in: number;
            waived_out: number;
        };
        TrafficQuota: {
            account?: string;
            id: string;
            name?: string;
            period: components["schemas"]["QuotaPeriod"];
            refused?: string;
            revision: number;
            tag?: string;
            terms: components["schemas"]["QuotaTerms"];
            vm?: string;
        };
        TrafficShare: {
            bytes_in: number;
            bytes_out: number;
            name?: string;
            used: number;
            vm: string;
            waived_in: number;
            waived_out: number;
        };
        TrafficSource: {
            from?: string;
            owner?: string;
            until?: string;
            vm: string;
        };
        TrafficStatement: {
            account?: string;
            added: number;
            allowance: number;
            also_in_account?: boolean;
            also_in_account_in?: number;
            also_in_account_out?: number;
            bytes_in: number;
            bytes_out: number;
            closed_at: string;
            corrects?: number;
            /** @enum {string} */
            counts: "out" | "in" | "both" | "larger";
            end: string;
            excess: number;
            excess_change: number;
            gaps?: components["schemas"]["TrafficGap"][];
            incomplete: string[];
            key?: string;
            name?: string;
            number: number;
            p95_in?: number;
            p95_out?: number;
            p95_service_in?: number;
            p95_service_out?: number;
            p95_service_total?: number;
            p95_total?: number;
            purchases?: components["schemas"]["Addition"][];
            service?: components["schemas"]["Interval"][];
            start: string;
            used: number;
            used_change: number;
            vm?: string;
            waived_in: number;
            waived_out: number;
        };
        TrafficSums: {
            day: number;
            month: number;
            silent: components["schemas"]["SilentNode"][];
        };
        TrafficWaiver: {
            /** @enum {string} */
            waive: "unsolicited" | "attacks";
        };
        TrustedAddresses: {
            actor: string;
            force?: boolean;
            trusted: boolean;
        };
        TrustedNames: {
            actor: string;
            trusted: boolean;
        };
        UnblockRequest: {
            at?: string;
            duration?: string;
            note?: string;
            only?: components["schemas"]["Target"];
            until?: string;
        };
        Unblocking: {
            /** @enum {string} */
            action: "lifted" | "scheduled" | "paused" | "excepted";
            at?: string;
            only?: components["schemas"]["Target"][];
            until?: string;
        };
        Unconfirmed: {
            lacks?: boolean;
            node: string;
            since: string;
            why?: string;
        };
        Uncounted: {
            node: string;
            part: boolean;
            vm: string;
            why: string;
        };
        Unknown: {
            what: string;
            why: string;
        };
        Upgrade: {
            behind: string[];
            changes?: string[] | null;
            final_at?: string;
            finish_after: string;
            format: number;
            lost?: string[] | null;
            next: number;
            /** @enum {string} */
            state: "final" | "rolling" | "waiting";
        };
        UpgradeTimer: {
            finish_after: string;
        };
        Upstream: {
            max_routes: number;
            nodes: components["schemas"]["NodeRouter"][];
            silent: components["schemas"]["SilentNode"][];
        };
        UpstreamLimit: {
            max_routes: number;
        };
        UpstreamRoute: {
            at?: string;
            node?: string;
            peer?: string;
            route: string;
            why?: string;
        };
        Usage: {
            core_hours: number;
            memory_gib_hours: number;
            sent: number;
        };
        UsageList: {
            items: components["schemas"]["UsedThere"][];
            month: string;
        };
        Used: {
            cpu: number;
            disk: number;
            memory: number;
            received: number;
            requests: number;
            sent: number;
        };
        UsedThere: {
            account?: string;
            app: string;
            core_hours: number;
            host: string;
            host_name?: string;
            memory_gib_hours: number;
            owner?: string;
            sent: number;
        };
        User: {
            actor: string;
            change_password?: boolean;
            codes_since?: string;
            created_at: string;
            join_tokens?: string[];
            last_from?: string;
            last_login?: string;
            name: string;
            revision: number;
            /** @enum {string} */
            scope: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics";
            tokens?: string[];
            unconfirmed?: boolean;
        };
        UserRequest: {
            change_password?: boolean;
            password?: string;
            /** @enum {string} */
            scope?: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics";
        };
        VM: {
            absent?: boolean;
            addresses: string[];
            archived_at?: string;
            assignments?: components["schemas"]["AssignedAddress"][];
            blocked: boolean;
            blocks: string[];
            declared: string[];
            destination?: string;
            details?: components["schemas"]["Details"];
            devices?: components["schemas"]["Device"][];
            do_not_block_until?: string;
            epoch: number;
            gone_at?: string;
            guarded_source?: components["schemas"]["SourceGuard"];
            id: string;
            kept_blocks?: string[];
            kind: string;
            label?: string;
            life?: number;
            migration?: components["schemas"]["Migration"];
            name: string;
            nics: components["schemas"]["NIC"][];
            node: string;
            original_id?: string;
            other_reasons?: boolean;
            overruled?: string[];
            owner: string;
            owner_effects?: components["schemas"]["OwnerEffect"][];
            owner_label?: string;
            owner_unconfirmed?: boolean;
            restriction: components["schemas"]["Restriction"];
            revision: number;
            shared_addresses?: components["schemas"]["SharedAddress"][];
            sighting?: components["schemas"]["Sighting"];
            /** @enum {string} */
            source_guard: "on" | "off" | "inherit" | "report";
            /** @enum {string} */
            state: "declared" | "running" | "migrating" | "stopped" | "lost" | "gone";
            syn_proxy?: components["schemas"]["SynProxy"];
            warning?: string;
        };
        VMAnswers: {
            syn_proxy: components["schemas"]["SynProxy"];
        };
        VMDetail: {
            absent?: boolean;
            addresses: string[];
            archived_at?: string;
            assignments?: components["schemas"]["AssignedAddress"][];
            blocked: boolean;
            blocks: string[];
            declared: string[];
            destination?: string;
            details?: components["schemas"]["Details"];
            devices?: components["schemas"]["Device"][];
            do_not_block_until?: string;
            epoch: number;
            gone_at?: string;
            guarded_source?: components["schemas"]["SourceGuard"];
            history: components["schemas"]["VMMove"][];
            history_since: number;
            holds: components["schemas"]["Block"][];
            id: string;
            kept_blocks?: string[];
            kind: string;
            label?: string;
            life?: number;
            migration?: components["schemas"]["Migration"];
            name: string;
            nics: components["schemas"]["NIC"][];
            node: string;
            original_id?: string;
            other_reasons?: boolean;
            overruled?: string[];
            owner: string;
            owner_effects?: components["schemas"]["OwnerEffect"][];
            owner_label?: string;
            owner_unconfirmed?: boolean;
            pending: components["schemas"]["Block"][];
            restriction: components["schemas"]["Restriction"];
            revision: number;
            shared_addresses?: components["schemas"]["SharedAddress"][];
            sighting?: components["schemas"]["Sighting"];
            /** @enum {string} */
            source_guard: "on" | "off" | "inherit" | "report";
            /** @enum {string} */
            state: "declared" | "running" | "migrating" | "stopped" | "lost" | "gone";
            syn_proxy?: components["schemas"]["SynProxy"];
            warning?: string;
        };
        VMKeptHome: {
            bridge: string;
            home: string;
            macs: string[];
        };
        VMLink: {
            away: string;
            bridge: string;
            carried?: components["schemas"]["Counters"];
            clear_text?: boolean;
            delay_ms?: number;
            home: string;
            macs: string[];
            second?: string;
            since: string;
            spares: string[];
            why?: string;
        };
        VMLinks: {
            kept?: components["schemas"]["VMKeptHome"][] | null;
            links: components["schemas"]["VMLink"][];
            moved?: components["schemas"]["Move"];
            stuck?: string;
            unlinked?: components["schemas"]["VMUnlinked"][] | null;
        };
        VMMove: {
            at: string;
            destination?: string;
            from?: string;
            index: number;
            node: string;
            state: string;
            /** @enum {string} */
            type: "vm.declared" | "vm.observed" | "vm.migrating" | "vm.migration" | "vm.moved" | "vm.lost";
        };
        VMOverview: {
            id: string;
            label?: string;
            /** @enum {string} */
            level?: "partial" | "full";
            name?: string;
            node?: string;
            only_protects?: boolean;
            owner?: string;
            state: string;
            unconfirmed?: boolean;
        };
        VMPatchRequest: {
            addresses?: string[] | null;
            do_not_block_until?: string | null;
            name?: string;
            new_customer?: boolean;
            owner?: string | null;
            same_customer?: boolean;
            /** @enum {string} */
            source_guard?: "on" | "off" | "inherit" | "report";
        };
        VMRequest: {
            addresses?: string[];
            do_not_block_until?: string;
            name?: string;
            new_customer?: boolean;
            owner?: string;
            same_customer?: boolean;
            /** @enum {string} */
            source_guard?: "on" | "off" | "inherit" | "report";
        };
        VMRoutes: {
            routes: components["schemas"]["UpstreamRoute"][];
        };
        VMUnlinked: {
            command?: string;
            doubt: boolean;
            macs: string[];
            why: string;
        };
        Victim: {
            gated?: boolean;
            name?: string;
            node?: string;
            vm: string;
        };
        VmBilling: {
            services: components["schemas"]["VmService"][];
        };
        VmQuotas: {
            quotas: components["schemas"]["TrafficQuota"][];
        };
        VmService: {
            actor: string;
            bound: boolean;
            client?: string;
            id: string;
            reported_at: string;
            /** @enum {string} */
            state: "active" | "suspended" | "ended";
        };
        Volume: {
            archive?: components["schemas"]["Image"];
            copy?: string;
            create?: boolean;
            freeze?: boolean;
            hold?: boolean;
            load?: string;
            merge?: components["schemas"]["Merge"];
            path: string;
            save?: string;
            size: number;
        };
        VolumeFolders: {
            paths: string[] | null;
            volume: components["schemas"]["Volume"];
        };
        VolumeRestore: {
            previous?: boolean;
        };
        VolumeResult: {
            at: string;
            fault?: string;
            job: string;
        };
        VolumeSpec: {
            path: string;
            size?: number;
        };
        VolumeState: {
            exists?: boolean;
            fault?: string;
            job?: string;
            no_freeze?: boolean;
        };
        VolumeUse: {
            empty?: boolean;
            percent: number;
            size: number;
            used: number;
        };
        WatchOnly: {
            bypassed: string[];
            enforcing: string[];
            on: boolean;
            watching: string[];
        };
        WatchOnlyRequest: {
            on: boolean;
        };
        Whoami: {
            actor: string;
            codes_since?: string;
            csrf_header?: string;
            epoch?: number;
            fleet?: string;
            may: string[];
            node: string;
            /** @enum {string} */
            scope: "admin" | "operator" | "support" | "billing" | "auditor" | "viewer" | "metrics" | "reporter" | "blocker";
            session?: components["schemas"]["Session"];
            /** @enum {string} */
            setup?: "password" | "codes";
            version: string;
        };
        WholeReport: {
            address?: string;
            /** @enum {string} */
            address_source?: "billing";
            at?: string;
            attachments?: components["schemas"]["Attachment"][] | null;
            case?: string;
            decided_by?: string;
            /** @enum {string} */
            format: "arf" | "xarf3" | "xarf4" | "plain";
            id: string;
            /** @enum {string} */
            kind: "guessing" | "mail" | "scan" | "flood" | "phishing" | "malware" | "copyright" | "child_abuse" | "other";
            label?: string;
            name?: string;
            node: string;
            notes?: string[] | null;
            original?: string;
            owner?: string;
            owner_label?: string;
            pages?: string[] | null;
            port?: number;
            received: string;
            /** @enum {string} */
            result: "confirmed" | "not_seen" | "not_measurable" | "not_ours" | "former_owner" | "unclear" | "dismissed" | "exposed";
            sender?: string;
            subject?: string;
            text: string;
            urgent?: boolean;
            vm?: string;
            why?: string;
        };
        WorkerRoute: {
            address: string;
            alias: string;
            front: string;
            in: components["schemas"]["RouteLimit"];
            out: components["schemas"]["RouteLimit"];
            ports: number[] | null;
        };
        Would: {
            account?: string;
            began: string;
            blocks: components["schemas"]["WouldBlock"][];
            ended?: string;
            incident: string;
            kind: string;
            name: string;
            proposed?: string;
            refused?: string;
            vm: string;
        };
        WouldBlock: {
            from: string;
            step: number;
            until?: string;
        };
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type $defs = Record<string, never>;
type FlattenedDeepRequired<T> = {
    [K in keyof T]-?: FlattenedDeepRequired<T[K] extends unknown[] | undefined | null ? Extract<T[K], unknown[]>[number] : T[K]>;
};
type ReadonlyArray<T> = [
    Exclude<T, undefined>
] extends [
    unknown[]
] ? Readonly<Exclude<T, undefined>> : Readonly<Exclude<T, undefined>[]>;
export const abuseReportAddress_sourceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AbuseReport"]["address_source"]> = ["billing"];
export const abuseReportFormatValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AbuseReport"]["format"]> = ["arf", "xarf3", "xarf4", "plain"];
export const abuseReportKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AbuseReport"]["kind"]> = ["guessing", "mail", "scan", "flood", "phishing", "malware", "copyright", "child_abuse", "other"];
export const abuseReportResultValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AbuseReport"]["result"]> = ["confirmed", "not_seen", "not_measurable", "not_ours", "former_owner", "unclear", "dismissed", "exposed"];
export const adviceCodeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Advice"]["code"]> = ["tcp_answers", "udp_answers", "udp_open", "no_address", "kept_out", "replaced", "intersects", "stays_closed"];
export const antiSpoofingModeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AntiSpoofing"]["mode"]> = ["on", "report", "off"];
export const appDomainStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppDomain"]["state"]> = ["waiting", "ready"];
export const appLinkStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppLink"]["state"]> = ["waiting", "ready", "blocked"];
export const appPlaceRoleValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppPlace"]["role"]> = ["back", "front"];
export const appPlaceStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppPlace"]["state"]> = ["waiting", "starting", "fetching", "running", "failed", "paused", "blocked", "silent", "ending"];
export const appRequestImage_filesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppRequest"]["image_files"]> = ["copy", "keep"];
export const appRollbackImage_filesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppRollback"]["image_files"]> = ["copy", "keep"];
export const appStatusChangesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppStatus"]["changes"]> = ["image", "variables", "files", "command", "port", "limits", "health", "other"];
export const appStatusStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppStatus"]["state"]> = ["starting", "running", "failed", "down", "blocked"];
export const appVersionChangesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppVersion"]["changes"]> = ["image", "variables", "files", "command", "port", "limits", "health", "other"];
export const appVolumeImage_filesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppVolume"]["image_files"]> = ["copy", "keep"];
export const appWarningCodeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AppWarning"]["code"]> = ["files_lost", "folder_not_kept", "files_hidden", "files_remain", "volume_reused", "volume_grows"];
export const assignmentKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Assignment"]["kind"]> = ["guessing", "mail", "scan", "flood", "phishing", "malware", "copyright", "child_abuse", "other"];
export const auditRecordChangeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["AuditRecord"]["change"]> = ["created", "password", "role", "must_change_password", "codes_set", "codes_reset"];
export const authorityStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Authority"]["state"]> = ["current", "trusted"];
export const backupStatusStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["BackupStatus"]["state"]> = ["off", "pending", "ok", "failing", "overdue"];
export const billingServiceMatchValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["BillingService"]["match"]> = ["bound", "shared", "none", "gone", "reassigned", "uncertain"];
export const billingServiceStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["BillingService"]["state"]> = ["active", "suspended", "ended"];
export const blockDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Block"]["direction"]> = ["both", "in", "out"];
export const blockKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Block"]["kind"]> = ["drop", "reject", "limit", "ports", "redirect", "gate"];
export const blockMail_customerValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Block"]["mail_customer"]> = ["yes", "no"];
export const blockShapeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Block"]["shape"]> = ["drop", "reject", "redirect", "new_only", "ports", "public_ports", "limit", "public_limit", "gate", "keep_out", "keep_out_new", "keep_out_ports", "allow_only"];
export const blockStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Block"]["state"]> = ["pending", "active", "lifted", "ended"];
export const blockWarning_codeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Block"]["warning_code"]> = ["account_without_vms", "target_gone", "cuts_others", "key_used", "private_prefix", "wrong_direction"];
export const blockRequestDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["BlockRequest"]["direction"]> = ["both", "in", "out"];
export const blockRequestKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["BlockRequest"]["kind"]> = ["drop", "reject", "limit", "ports", "redirect", "gate"];
export const blockRequestMail_customerValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["BlockRequest"]["mail_customer"]> = ["yes", "no"];
export const cardCoresModeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["CardCores"]["mode"]> = ["off", "hash", "load", "other"];
export const caseAddress_sourceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Case"]["address_source"]> = ["billing"];
export const caseCheckValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Case"]["check"]> = ["confirmed", "not_seen", "not_measurable"];
export const caseCorrectionKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["CaseCorrection"]["kind"]> = ["guessing", "mail", "scan", "flood", "phishing", "malware", "copyright", "other"];
export const causeEndsValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Cause"]["ends"]> = ["time", "incident", "period", "person"];
export const causeSourceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Cause"]["source"]> = ["block", "policy", "quota", "all_vms"];
export const changedCaseEnd_reasonValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ChangedCase"]["end_reason"]> = ["quiet", "expected", "threshold", "port_closed", "vm_stopped", "vm_gone", "period_over", "quota_reset", "quota_changed", "quota_used", "closed", "unconfirmed"];
export const changedCaseKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ChangedCase"]["kind"]> = ["reflection", "syn_flood", "fragments", "icmp_flood", "udp_flood", "flood_in", "volume_in", "spread_in", "mail", "guessing", "reflection_out", "syn_flood_out", "scan", "fragments_out", "icmp_flood_out", "udp_flood_out", "flood_out", "volume_out", "traffic_day", "traffic_month", "quota_near", "quota_used", "report_guessing", "report_mail", "report_scan", "report_flood", "report_phishing", "report_malware", "report_copyright", "report_child_abuse", "report_other"];
export const configChangeActionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ConfigChange"]["action"]> = ["create", "update", "delete"];
export const detailedEnd_reasonValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Detailed"]["end_reason"]> = ["quiet", "expected", "threshold", "port_closed", "vm_stopped", "vm_gone", "period_over", "quota_reset", "quota_changed", "quota_used", "closed", "unconfirmed"];
export const detailedKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Detailed"]["kind"]> = ["reflection", "syn_flood", "fragments", "icmp_flood", "udp_flood", "flood_in", "volume_in", "spread_in", "mail", "guessing", "reflection_out", "syn_flood_out", "scan", "fragments_out", "icmp_flood_out", "udp_flood_out", "flood_out", "volume_out", "traffic_day", "traffic_month", "quota_near", "quota_used", "report_guessing", "report_mail", "report_scan", "report_flood", "report_phishing", "report_malware", "report_copyright", "report_child_abuse", "report_other"];
export const dueWhatValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Due"]["what"]> = ["start", "end", "unconfirmed"];
export const effectDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Effect"]["direction"]> = ["both", "in", "out"];
export const effectFamilyValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Effect"]["family"]> = ["ipv4", "ipv6"];
export const effectKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Effect"]["kind"]> = ["drop", "reject", "limit", "ports", "redirect", "gate"];
export const effectShapeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Effect"]["shape"]> = ["drop", "reject", "redirect", "new_only", "ports", "public_ports", "limit", "public_limit", "gate", "keep_out", "keep_out_new", "keep_out_ports", "allow_only"];
export const epochHowValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Epoch"]["how"]> = ["recover", "restore"];
export const exemptionSourceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Exemption"]["source"]> = ["grant", "do_not_block_until", "protection", "policy"];
export const exemptionRequestDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ExemptionRequest"]["direction"]> = ["both", "in", "out"];
export const exemptionResultSourceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ExemptionResult"]["source"]> = ["grant", "do_not_block_until", "protection", "policy"];
export const explainedConnectionVerdictValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ExplainedConnection"]["verdict"]> = ["pass", "drop", "reject", "redirect", "limit", "unknown"];
export const explainedHoldShapeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ExplainedHold"]["shape"]> = ["drop", "reject", "redirect", "new_only", "ports", "public_ports", "limit", "public_limit", "gate", "keep_out", "keep_out_new", "keep_out_ports", "allow_only"];
export const flowDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Flow"]["direction"]> = ["in", "out"];
export const flowVerdictValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Flow"]["verdict"]> = ["pass", "drop", "reject", "redirect", "limit", "unknown"];
export const flowWouldValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Flow"]["would"]> = ["drop", "reject", "redirect", "limit", "unknown"];
export const flowGapCodeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["FlowGap"]["code"]> = ["interface", "device", "address", "nat", "arp", "tunnel", "too_many", "ended"];
export const flowTotalDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["FlowTotal"]["direction"]> = ["in", "out"];
export const flowTotalVerdictValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["FlowTotal"]["verdict"]> = ["pass", "drop", "reject", "redirect", "limit", "unknown"];
export const flowTotalWouldValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["FlowTotal"]["would"]> = ["drop", "reject", "redirect", "limit", "unknown"];
export const followFollowValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Follow"]["follow"]> = ["name", "mac", "address"];
export const gateEffectStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["GateEffect"]["state"]> = ["holds", "partial", "idle", "paused"];
export const gossipKeyStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["GossipKey"]["state"]> = ["added", "primary", "old"];
export const incidentSeverityValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Incident"]["severity"]> = ["critical", "warning"];
export const invitationRoleValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Invitation"]["role"]> = ["back", "front"];
export const invoiceLineCountsValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["InvoiceLine"]["counts"]> = ["out", "in", "both", "larger"];
export const joinTokenStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["JoinToken"]["state"]> = ["open", "used", "expired"];
export const libvirtAnswerStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["LibvirtAnswer"]["state"]> = ["armed", "not_ready", "refused", "noted"];
export const libvirtHookOperationValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["LibvirtHook"]["operation"]> = ["migrate", "prepare", "release"];
export const listedEnd_reasonValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Listed"]["end_reason"]> = ["quiet", "expected", "threshold", "port_closed", "vm_stopped", "vm_gone", "period_over", "quota_reset", "quota_changed", "quota_used", "closed", "unconfirmed"];
export const listedKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Listed"]["kind"]> = ["reflection", "syn_flood", "fragments", "icmp_flood", "udp_flood", "flood_in", "volume_in", "spread_in", "mail", "guessing", "reflection_out", "syn_flood_out", "scan", "fragments_out", "icmp_flood_out", "udp_flood_out", "flood_out", "volume_out", "traffic_day", "traffic_month", "quota_near", "quota_used", "report_guessing", "report_mail", "report_scan", "report_flood", "report_phishing", "report_malware", "report_copyright", "report_child_abuse", "report_other"];
export const listedAnswerStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedAnswer"]["state"]> = ["proposed", "acting", "over", "stopped", "refused", "outdated"];
export const listedHostRoleValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedHost"]["role"]> = ["back", "front"];
export const listedHostStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedHost"]["state"]> = ["invited", "ready", "paused", "silent", "leaving", "gone"];
export const listedMessageStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedMessage"]["state"]> = ["waiting", "sent", "failed"];
export const listedMessageTopicValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedMessage"]["topic"]> = ["incident", "decision", "block", "problem", "report", "exemption", "volume", "customer", "move", "test"];
export const listedRecipeDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedRecipe"]["direction"]> = ["both", "in", "out"];
export const listedRecipeKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedRecipe"]["kind"]> = ["drop", "reject", "limit", "ports", "redirect", "gate"];
export const listedRecipeRate_unitValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ListedRecipe"]["rate_unit"]> = ["mbit", "kbit", "pps"];
export const logLineFromValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["LogLine"]["from"]> = ["kernel", "agent"];
export const migrationPhaseValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Migration"]["phase"]> = ["arming", "armed", "live", "settled", "aborted"];
export const momentEventValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Moment"]["event"]> = ["began", "changed", "change_failed", "transferred", "ended"];
export const momentTypeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Moment"]["type"]> = ["incident_began", "incident_ended", "block_set", "block_agreed", "block_started", "block_changed", "block_paused", "block_lifted", "block_ended", "vm_new", "vm_moved", "vm_lost", "vm_gone", "problem", "login", "policy", "second_address", "dns", "takeover", "service", "problem_over", "agent_killed", "no_quorum", "node_joined", "node_drained", "node_undrained", "node_retired", "host", "owner", "exception", "quota", "quota_added", "quota_reset", "fixed", "exemption", "mail_sent", "mail_failed", "list_entered", "list_left", "list_had"];
export const moveStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Move"]["state"]> = ["asked", "migrating", "done", "failed"];
export const movePhasePhaseValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["MovePhase"]["phase"]> = ["arming", "armed", "live", "settled", "aborted"];
export const namedPolicyModeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NamedPolicy"]["mode"]> = ["tell", "propose", "act"];
export const namedRecipientChannelValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NamedRecipient"]["channel"]> = ["email", "sms", "webhook", "chat"];
export const namedRecipientLanguageValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NamedRecipient"]["language"]> = ["en", "ru"];
export const neutronRequestInterfaceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NeutronRequest"]["interface"]> = ["public", "internal", "admin"];
export const newJoinTokenStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NewJoinToken"]["state"]> = ["open", "used", "expired"];
export const newTokenScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NewToken"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics", "reporter", "blocker"];
export const nodeRoleValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Node"]["role"]> = ["leader", "voter", "follower"];
export const nodeStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Node"]["state"]> = ["active", "drained", "retired"];
export const nodeExplanationVerdictValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NodeExplanation"]["verdict"]> = ["pass", "drop", "reject", "redirect", "limit", "unknown"];
export const nodeProblemSeverityValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NodeProblem"]["severity"]> = ["critical", "warning"];
export const notCutOffWhy_codeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["NotCutOff"]["why_code"]> = ["agent_silent", "unconfirmed", "no_member", "unidentified"];
export const occurrenceCheckValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Occurrence"]["check"]> = ["confirmed", "not_seen", "not_measurable"];
export const occurrenceTypeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Occurrence"]["type"]> = ["incident", "incident_over", "incident_fixed", "decision", "block_set", "block_started", "block_lifted", "block_ended", "problem", "problem_over", "hourly", "daily", "test", "exemption_granted", "exemption_ending", "exemption_ended", "volume_full", "move_done", "move_still_away"];
export const policyRequestModeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["PolicyRequest"]["mode"]> = ["tell", "propose", "act"];
export const problemCauseValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Problem"]["cause"]> = ["vm_not_found"];
export const quotaTermsCountsValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["QuotaTerms"]["counts"]> = ["out", "in", "both", "larger"];
export const quotaTermsThenValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["QuotaTerms"]["then"]> = ["bill", "limit", "block"];
export const reblockByValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Reblock"]["by"]> = ["sync", "policy"];
export const recipeDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Recipe"]["direction"]> = ["both", "in", "out"];
export const recipeKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Recipe"]["kind"]> = ["drop", "reject", "limit", "ports", "redirect", "gate"];
export const recipeRate_unitValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Recipe"]["rate_unit"]> = ["mbit", "kbit", "pps"];
export const recipientChannelValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Recipient"]["channel"]> = ["email", "sms", "webhook", "chat"];
export const recipientLanguageValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Recipient"]["language"]> = ["en", "ru"];
export const reportedServiceStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ReportedService"]["state"]> = ["active", "suspended", "ended", "unmanaged"];
export const restrictionLevelValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Restriction"]["level"]> = ["none", "partial", "full"];
export const restrictionVerdictValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Restriction"]["verdict"]> = ["online", "stopped", "planned", "restricted", "cut_off", "uncertain", "not_enforced"];
export const restrictionWhy_codeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Restriction"]["why_code"]> = ["agent_silent", "unconfirmed", "no_member", "unidentified"];
export const restrictionDetailsStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["RestrictionDetails"]["state"]> = ["online", "stopped", "restricted", "cut_off", "uncertain", "not_enforced"];
export const serviceResultMatchValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["ServiceResult"]["match"]> = ["bound", "shared", "none", "gone", "reassigned", "uncertain"];
export const sessionFactorValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Session"]["factor"]> = ["code", "recovery"];
export const sessionScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Session"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics"];
export const settingsAdmin_codesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Settings"]["admin_codes"]> = ["on", "off"];
export const settingsAll_codesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Settings"]["all_codes"]> = ["on", "off"];
export const settingsSource_guardValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Settings"]["source_guard"]> = ["on", "off", "report"];
export const settingsVotersValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Settings"]["voters"]> = [1, 3, 5, 7];
export const settingsRequestAdmin_codesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["SettingsRequest"]["admin_codes"]> = ["on", "off"];
export const settingsRequestAll_codesValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["SettingsRequest"]["all_codes"]> = ["on", "off"];
export const settingsRequestSource_guardValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["SettingsRequest"]["source_guard"]> = ["on", "off", "report"];
export const settingsRequestVotersValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["SettingsRequest"]["voters"]> = [1, 3, 5, 7];
export const spoofedSourceKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["SpoofedSource"]["kind"]> = ["mac", "address", "dhcp_server", "router", "vlan", "other"];
export const spoofingVMModeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["SpoofingVM"]["mode"]> = ["on", "report"];
export const standingTypeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Standing"]["type"]> = ["standing"];
export const stepRequestDirectionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["StepRequest"]["direction"]> = ["both", "in", "out"];
export const stillBlockedWhy_codeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["StillBlocked"]["why_code"]> = ["agent_silent", "unconfirmed", "no_member", "unidentified"];
export const successorSameValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Successor"]["same"]> = ["name", "mac", "address"];
export const successorStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Successor"]["state"]> = ["asked", "following", "followed", "declined"];
export const successorsFollowValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Successors"]["follow"]> = ["name", "mac", "address"];
export const tokenScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Token"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics", "reporter", "blocker"];
export const tokenRequestScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["TokenRequest"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics", "reporter", "blocker"];
export const trafficLineCountsValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["TrafficLine"]["counts"]> = ["out", "in", "both", "larger"];
export const trafficStatementCountsValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["TrafficStatement"]["counts"]> = ["out", "in", "both", "larger"];
export const trafficWaiverWaiveValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["TrafficWaiver"]["waive"]> = ["unsolicited", "attacks"];
export const unblockingActionValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Unblocking"]["action"]> = ["lifted", "scheduled", "paused", "excepted"];
export const upgradeStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Upgrade"]["state"]> = ["final", "rolling", "waiting"];
export const userScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["User"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics"];
export const userRequestScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["UserRequest"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics"];
export const vMSource_guardValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VM"]["source_guard"]> = ["on", "off", "inherit", "report"];
export const vMStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VM"]["state"]> = ["declared", "running", "migrating", "stopped", "lost", "gone"];
export const vMDetailSource_guardValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VMDetail"]["source_guard"]> = ["on", "off", "inherit", "report"];
export const vMDetailStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VMDetail"]["state"]> = ["declared", "running", "migrating", "stopped", "lost", "gone"];
export const vMMoveTypeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VMMove"]["type"]> = ["vm.declared", "vm.observed", "vm.migrating", "vm.migration", "vm.moved", "vm.lost"];
export const vMOverviewLevelValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VMOverview"]["level"]> = ["partial", "full"];
export const vMPatchRequestSource_guardValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VMPatchRequest"]["source_guard"]> = ["on", "off", "inherit", "report"];
export const vMRequestSource_guardValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VMRequest"]["source_guard"]> = ["on", "off", "inherit", "report"];
export const vmServiceStateValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["VmService"]["state"]> = ["active", "suspended", "ended"];
export const whoamiScopeValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Whoami"]["scope"]> = ["admin", "operator", "support", "billing", "auditor", "viewer", "metrics", "reporter", "blocker"];
export const whoamiSetupValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["Whoami"]["setup"]> = ["password", "codes"];
export const wholeReportAddress_sourceValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["WholeReport"]["address_source"]> = ["billing"];
export const wholeReportFormatValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["WholeReport"]["format"]> = ["arf", "xarf3", "xarf4", "plain"];
export const wholeReportKindValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["WholeReport"]["kind"]> = ["guessing", "mail", "scan", "flood", "phishing", "malware", "copyright", "child_abuse", "other"];
export const wholeReportResultValues: ReadonlyArray<FlattenedDeepRequired<components>["schemas"]["WholeReport"]["result"]> = ["confirmed", "not_seen", "not_measurable", "not_ours", "former_owner", "unclear", "dismissed", "exposed"];
export type operations = Record<string, never>;
export type AbuseReport = components["schemas"]["AbuseReport"];
export type Account = components["schemas"]["Account"];
export type AccountNames = components["schemas"]["AccountNames"];
export type AccountProfile = components["schemas"]["AccountProfile"];
export type AccountRequest = components["schemas"]["AccountRequest"];
export type AccountService = components["schemas"]["AccountService"];
export type AccountToken = components["schemas"]["AccountToken"];
export type AccountTokens = components["schemas"]["AccountTokens"];
export type AddedStep = components["schemas"]["AddedStep"];
export type Addition = components["schemas"]["Addition"];
export type AdditionRequest = components["schemas"]["AdditionRequest"];
export type AddressAt = components["schemas"]["AddressAt"];
export type Admission = components["schemas"]["Admission"];
export type AdmitRequest = components["schemas"]["AdmitRequest"];
export type Advice = components["schemas"]["Advice"];
export type AllowMACRequest = components["schemas"]["AllowMACRequest"];
export type AllowedMAC = components["schemas"]["AllowedMAC"];
export type AllowedMACs = components["schemas"]["AllowedMACs"];
export type Answers = components["schemas"]["Answers"];
export type AntiSpoofing = components["schemas"]["AntiSpoofing"];
export type AppDomain = components["schemas"]["AppDomain"];
export type AppExec = components["schemas"]["AppExec"];
export type AppLine = components["schemas"]["AppLine"];
export type AppLines = components["schemas"]["AppLines"];
export type AppLink = components["schemas"]["AppLink"];
export type AppList = components["schemas"]["AppList"];
export type AppPlace = components["schemas"]["AppPlace"];
export type AppQuota = components["schemas"]["AppQuota"];
export type AppQuotaStatus = components["schemas"]["AppQuotaStatus"];
export type AppRequest = components["schemas"]["AppRequest"];
export type AppRollback = components["schemas"]["AppRollback"];
export type AppStatus = components["schemas"]["AppStatus"];
export type AppTask = components["schemas"]["AppTask"];
export type AppTransfer = components["schemas"]["AppTransfer"];
export type AppUsage = components["schemas"]["AppUsage"];
export type AppVersion = components["schemas"]["AppVersion"];
export type AppVolume = components["schemas"]["AppVolume"];
export type AppWarning = components["schemas"]["AppWarning"];
export type AssignedAddress = components["schemas"]["AssignedAddress"];
export type Assignment = components["schemas"]["Assignment"];
export type Assignments = components["schemas"]["Assignments"];
export type Attachment = components["schemas"]["Attachment"];
export type AuditCheck = components["schemas"]["AuditCheck"];
export type AuditGap = components["schemas"]["AuditGap"];
export type AuditLeftOut = components["schemas"]["AuditLeftOut"];
export type AuditRecord = components["schemas"]["AuditRecord"];
export type Authority = components["schemas"]["Authority"];
export type Back = components["schemas"]["Back"];
export type BackPeer = components["schemas"]["BackPeer"];
export type BackState = components["schemas"]["BackState"];
export type Backlog = components["schemas"]["Backlog"];
export type BackupSchedule = components["schemas"]["BackupSchedule"];
export type BackupStatus = components["schemas"]["BackupStatus"];
export type BanResult = components["schemas"]["BanResult"];
export type BanTerms = components["schemas"]["BanTerms"];
export type BillingRate = components["schemas"]["BillingRate"];
export type BillingService = components["schemas"]["BillingService"];
export type BillingSync = components["schemas"]["BillingSync"];
export type BillingSyncs = components["schemas"]["BillingSyncs"];
export type Block = components["schemas"]["Block"];
export type BlockBilling = components["schemas"]["BlockBilling"];
export type BlockException = components["schemas"]["BlockException"];
export type BlockOnAll = components["schemas"]["BlockOnAll"];
export type BlockPatch = components["schemas"]["BlockPatch"];
export type BlockRequest = components["schemas"]["BlockRequest"];
export type BlockedAttempt = components["schemas"]["BlockedAttempt"];
export type BlockedAttempts = components["schemas"]["BlockedAttempts"];
export type BlockedBy = components["schemas"]["BlockedBy"];
export type BlocksOnAll = components["schemas"]["BlocksOnAll"];
export type BulkLift = components["schemas"]["BulkLift"];
export type BulkOp = components["schemas"]["BulkOp"];
export type BulkPatch = components["schemas"]["BulkPatch"];
export type BulkResult = components["schemas"]["BulkResult"];
export type Busy = components["schemas"]["Busy"];
export type CPU = components["schemas"]["CPU"];
export type CardCores = components["schemas"]["CardCores"];
export type Case = components["schemas"]["Case"];
export type CaseCorrection = components["schemas"]["CaseCorrection"];
export type CaseURLs = components["schemas"]["CaseURLs"];
export type Cause = components["schemas"]["Cause"];
export type Certificate = components["schemas"]["Certificate"];
export type ChangedCase = components["schemas"]["ChangedCase"];
export type Checklist = components["schemas"]["Checklist"];
export type CodeSecret = components["schemas"]["CodeSecret"];
export type CodesRequest = components["schemas"]["CodesRequest"];
export type ComposedMail = components["schemas"]["ComposedMail"];
export type ConfigChange = components["schemas"]["ConfigChange"];
export type ConfigExport = components["schemas"]["ConfigExport"];
export type ConfigFile = components["schemas"]["ConfigFile"];
export type ConfigKey = components["schemas"]["ConfigKey"];
export type ConfigPlan = components["schemas"]["ConfigPlan"];
export type ConfigRequest = components["schemas"]["ConfigRequest"];
export type ConfigTable = components["schemas"]["ConfigTable"];
export type Conntrack = components["schemas"]["Conntrack"];
export type Core = components["schemas"]["Core"];
export type CorePackets = components["schemas"]["CorePackets"];
export type Cores = components["schemas"]["Cores"];
export type CountedPageBlock = components["schemas"]["CountedPageBlock"];
export type CountedPageVM = components["schemas"]["CountedPageVM"];
export type Counters = components["schemas"]["Counters"];
export type Counting = components["schemas"]["Counting"];
export type CountingGap = components["schemas"]["CountingGap"];
export type Counts = components["schemas"]["Counts"];
export type Course = components["schemas"]["Course"];
export type Curve = components["schemas"]["Curve"];
export type CustomerMail = components["schemas"]["CustomerMail"];
export type Departure = components["schemas"]["Departure"];
export type Detailed = components["schemas"]["Detailed"];
export type Details = components["schemas"]["Details"];
export type Device = components["schemas"]["Device"];
export type Disk = components["schemas"]["Disk"];
export type DomainState = components["schemas"]["DomainState"];
export type DropSeries = components["schemas"]["DropSeries"];
export type Drops = components["schemas"]["Drops"];
export type Due = components["schemas"]["Due"];
export type Effect = components["schemas"]["Effect"];
export type Egress = components["schemas"]["Egress"];
export type Epoch = components["schemas"]["Epoch"];
export type ErasedProfiles = components["schemas"]["ErasedProfiles"];
export type Event = components["schemas"]["Event"];
export type Exception = components["schemas"]["Exception"];
export type ExceptionList = components["schemas"]["ExceptionList"];
export type ExceptionRequest = components["schemas"]["ExceptionRequest"];
export type Exec = components["schemas"]["Exec"];
export type ExecRequest = components["schemas"]["ExecRequest"];
export type Exemption = components["schemas"]["Exemption"];
export type ExemptionCause = components["schemas"]["ExemptionCause"];
export type ExemptionChange = components["schemas"]["ExemptionChange"];
export type ExemptionRequest = components["schemas"]["ExemptionRequest"];
export type ExemptionResult = components["schemas"]["ExemptionResult"];
export type ExpectRequest = components["schemas"]["ExpectRequest"];
export type ExpectedTraffic = components["schemas"]["ExpectedTraffic"];
export type ExplainedConnection = components["schemas"]["ExplainedConnection"];
export type ExplainedHold = components["schemas"]["ExplainedHold"];
export type Explanation = components["schemas"]["Explanation"];
export type Facts = components["schemas"]["Facts"];
export type FailedVersion = components["schemas"]["FailedVersion"];
export type FieldError = components["schemas"]["FieldError"];
export type FixedClaim = components["schemas"]["FixedClaim"];
export type FixedList = components["schemas"]["FixedList"];
export type Fleet = components["schemas"]["Fleet"];
export type FleetClock = components["schemas"]["FleetClock"];
export type FleetKey = components["schemas"]["FleetKey"];
export type FleetState = components["schemas"]["FleetState"];
export type Flow = components["schemas"]["Flow"];
export type FlowCapture = components["schemas"]["FlowCapture"];
export type FlowGap = components["schemas"]["FlowGap"];
export type FlowSampling = components["schemas"]["FlowSampling"];
export type FlowTotal = components["schemas"]["FlowTotal"];
export type Flows = components["schemas"]["Flows"];
export type Follow = components["schemas"]["Follow"];
export type Found = components["schemas"]["Found"];
export type FoundAccount = components["schemas"]["FoundAccount"];
export type FoundAddress = components["schemas"]["FoundAddress"];
export type FoundList = components["schemas"]["FoundList"];
export type FoundNode = components["schemas"]["FoundNode"];
export type Front = components["schemas"]["Front"];
export type FrontPeer = components["schemas"]["FrontPeer"];
export type FrozenDecision = components["schemas"]["FrozenDecision"];
export type FrozenProfile = components["schemas"]["FrozenProfile"];
export type FrozenProfiles = components["schemas"]["FrozenProfiles"];
export type GateEffect = components["schemas"]["GateEffect"];
export type Gateway = components["schemas"]["Gateway"];
export type GossipKey = components["schemas"]["GossipKey"];
export type Guard = components["schemas"]["Guard"];
export type GuardRequest = components["schemas"]["GuardRequest"];
export type Guarded = components["schemas"]["Guarded"];
export type HarmCase = components["schemas"]["HarmCase"];
export type HarmDismissal = components["schemas"]["HarmDismissal"];
export type HarmList = components["schemas"]["HarmList"];
export type Health = components["schemas"]["Health"];
export type HealthzOutputBody = components["schemas"]["HealthzOutputBody"];
export type Held = components["schemas"]["Held"];
export type HomeRequest = components["schemas"]["HomeRequest"];
export type HostList = components["schemas"]["HostList"];
export type HostSettings = components["schemas"]["HostSettings"];
export type HostUsage = components["schemas"]["HostUsage"];
export type IDScope = components["schemas"]["IDScope"];
export type IgnoredDestination = components["schemas"]["IgnoredDestination"];
export type IgnoredList = components["schemas"]["IgnoredList"];
export type Image = components["schemas"]["Image"];
export type ImageRequirements = components["schemas"]["ImageRequirements"];
export type Impact = components["schemas"]["Impact"];
export type Incident = components["schemas"]["Incident"];
export type Incidents = components["schemas"]["Incidents"];
export type Interval = components["schemas"]["Interval"];
export type Invitation = components["schemas"]["Invitation"];
export type Invited = components["schemas"]["Invited"];
export type InvoiceLine = components["schemas"]["InvoiceLine"];
export type JoinAnswer = components["schemas"]["JoinAnswer"];
export type JoinRequest = components["schemas"]["JoinRequest"];
export type JoinToken = components["schemas"]["JoinToken"];
export type JoinTokenRequest = components["schemas"]["JoinTokenRequest"];
export type JournalEntry = components["schemas"]["JournalEntry"];
export type KeptOut = components["schemas"]["KeptOut"];
export type KeptVolumeList = components["schemas"]["KeptVolumeList"];
export type KeptVolumeStatus = components["schemas"]["KeptVolumeStatus"];
export type KeyRotation = components["schemas"]["KeyRotation"];
export type KeyStatus = components["schemas"]["KeyStatus"];
export type KnownDrops = components["schemas"]["KnownDrops"];
export type LanguageChange = components["schemas"]["LanguageChange"];
export type LanguageFile = components["schemas"]["LanguageFile"];
export type LanguageList = components["schemas"]["LanguageList"];
export type LibvirtAnswer = components["schemas"]["LibvirtAnswer"];
export type LibvirtHook = components["schemas"]["LibvirtHook"];
export type LiftedBans = components["schemas"]["LiftedBans"];
export type Limits = components["schemas"]["Limits"];
export type Line = components["schemas"]["Line"];
export type Link = components["schemas"]["Link"];
export type LinkPeer = components["schemas"]["LinkPeer"];
export type LinkRequest = components["schemas"]["LinkRequest"];
export type List = components["schemas"]["List"];
export type ListGap = components["schemas"]["ListGap"];
export type ListPatchRequest = components["schemas"]["ListPatchRequest"];
export type ListPrefixesRequest = components["schemas"]["ListPrefixesRequest"];
export type ListProblem = components["schemas"]["ListProblem"];
export type ListResult = components["schemas"]["ListResult"];
export type ListSource = components["schemas"]["ListSource"];
export type ListSourceRequest = components["schemas"]["ListSourceRequest"];
export type Listed = components["schemas"]["Listed"];
export type ListedAnswer = components["schemas"]["ListedAnswer"];
export type ListedHost = components["schemas"]["ListedHost"];
export type ListedLanguage = components["schemas"]["ListedLanguage"];
export type ListedMessage = components["schemas"]["ListedMessage"];
export type ListedNetwork = components["schemas"]["ListedNetwork"];
export type ListedRecipe = components["schemas"]["ListedRecipe"];
export type LogLine = components["schemas"]["LogLine"];
export type LoginMethods = components["schemas"]["LoginMethods"];
export type LoginRequest = components["schemas"]["LoginRequest"];
export type MailAudience = components["schemas"]["MailAudience"];
export type MailPreview = components["schemas"]["MailPreview"];
export type Memory = components["schemas"]["Memory"];
export type Merge = components["schemas"]["Merge"];
export type Messages = components["schemas"]["Messages"];
export type Migration = components["schemas"]["Migration"];
export type Moment = components["schemas"]["Moment"];
export type Move = components["schemas"]["Move"];
export type MovePhase = components["schemas"]["MovePhase"];
export type MoveRequest = components["schemas"]["MoveRequest"];
export type NIC = components["schemas"]["NIC"];
export type Named = components["schemas"]["Named"];
export type NamedGateway = components["schemas"]["NamedGateway"];
export type NamedPolicy = components["schemas"]["NamedPolicy"];
export type NamedRecipient = components["schemas"]["NamedRecipient"];
export type NamedRule = components["schemas"]["NamedRule"];
export type NamedThing = components["schemas"]["NamedThing"];
export type Network = components["schemas"]["Network"];
export type NetworkCard = components["schemas"]["NetworkCard"];
export type Networks = components["schemas"]["Networks"];
export type NeutronNetworks = components["schemas"]["NeutronNetworks"];
export type NeutronRequest = components["schemas"]["NeutronRequest"];
export type NeutronStatus = components["schemas"]["NeutronStatus"];
export type NewAccountToken = components["schemas"]["NewAccountToken"];
export type NewJoinToken = components["schemas"]["NewJoinToken"];
export type NewToken = components["schemas"]["NewToken"];
export type Node = components["schemas"]["Node"];
export type NodeBackup = components["schemas"]["NodeBackup"];
export type NodeCores = components["schemas"]["NodeCores"];
export type NodeExplanation = components["schemas"]["NodeExplanation"];
export type NodeHealth = components["schemas"]["NodeHealth"];
export type NodeOverview = components["schemas"]["NodeOverview"];
export type NodePatch = components["schemas"]["NodePatch"];
export type NodeProblem = components["schemas"]["NodeProblem"];
export type NodeRecord = components["schemas"]["NodeRecord"];
export type NodeRouter = components["schemas"]["NodeRouter"];
export type NodeStanding = components["schemas"]["NodeStanding"];
export type NodeUplink = components["schemas"]["NodeUplink"];
export type NotCutOff = components["schemas"]["NotCutOff"];
export type Object = components["schemas"]["Object"];
export type Occurrence = components["schemas"]["Occurrence"];
export type Offer = components["schemas"]["Offer"];
export type OldSecret = components["schemas"]["OldSecret"];
export type OpenIncident = components["schemas"]["OpenIncident"];
export type OtherBlock = components["schemas"]["OtherBlock"];
export type Outcome = components["schemas"]["Outcome"];
export type OutsideSecret = components["schemas"]["OutsideSecret"];
export type Overview = components["schemas"]["Overview"];
export type OwnerEffect = components["schemas"]["OwnerEffect"];
export type Owners = components["schemas"]["Owners"];
export type PageAccount = components["schemas"]["PageAccount"];
export type PageAuditRecord = components["schemas"]["PageAuditRecord"];
export type PageBillingService = components["schemas"]["PageBillingService"];
export type PageBlock = components["schemas"]["PageBlock"];
export type PageDue = components["schemas"]["PageDue"];
export type PageExemption = components["schemas"]["PageExemption"];
export type PageGuard = components["schemas"]["PageGuard"];
export type PageInvoiceLine = components["schemas"]["PageInvoiceLine"];
export type PageJoinToken = components["schemas"]["PageJoinToken"];
export type PageList = components["schemas"]["PageList"];
export type PageNode = components["schemas"]["PageNode"];
export type PageSession = components["schemas"]["PageSession"];
export type PageToken = components["schemas"]["PageToken"];
export type PageTrafficStatement = components["schemas"]["PageTrafficStatement"];
export type PageUser = components["schemas"]["PageUser"];
export type ParsedTime = components["schemas"]["ParsedTime"];
export type PasswordRequest = components["schemas"]["PasswordRequest"];
export type PastOwners = components["schemas"]["PastOwners"];
export type PastRates = components["schemas"]["PastRates"];
export type PastTraffic = components["schemas"]["PastTraffic"];
export type PeerBlock = components["schemas"]["PeerBlock"];
export type PeerBlocks = components["schemas"]["PeerBlocks"];
export type Peers = components["schemas"]["Peers"];
export type PeriodList = components["schemas"]["PeriodList"];
export type Place = components["schemas"]["Place"];
export type Policies = components["schemas"]["Policies"];
export type PolicyConflict = components["schemas"]["PolicyConflict"];
export type PolicyOverlap = components["schemas"]["PolicyOverlap"];
export type PolicyPreview = components["schemas"]["PolicyPreview"];
export type PolicyRequest = components["schemas"]["PolicyRequest"];
export type Port = components["schemas"]["Port"];
export type Pressure = components["schemas"]["Pressure"];
export type Preview = components["schemas"]["Preview"];
export type Problem = components["schemas"]["Problem"];
export type ProfileChange = components["schemas"]["ProfileChange"];
export type ProfileChanges = components["schemas"]["ProfileChanges"];
export type ProfileErasure = components["schemas"]["ProfileErasure"];
export type ProfileProblem = components["schemas"]["ProfileProblem"];
export type ProfilesResult = components["schemas"]["ProfilesResult"];
export type QuotaChanges = components["schemas"]["QuotaChanges"];
export type QuotaDay = components["schemas"]["QuotaDay"];
export type QuotaList = components["schemas"]["QuotaList"];
export type QuotaPeriod = components["schemas"]["QuotaPeriod"];
export type QuotaTerms = components["schemas"]["QuotaTerms"];
export type Rate = components["schemas"]["Rate"];
export type Rates = components["schemas"]["Rates"];
export type ReadyzOutputBody = components["schemas"]["ReadyzOutputBody"];
export type Reblock = components["schemas"]["Reblock"];
export type Receipt = components["schemas"]["Receipt"];
export type Receipts = components["schemas"]["Receipts"];
export type Recipe = components["schemas"]["Recipe"];
export type Recipes = components["schemas"]["Recipes"];
export type Recipient = components["schemas"]["Recipient"];
export type ReconcileResult = components["schemas"]["ReconcileResult"];
export type RecoveryCodes = components["schemas"]["RecoveryCodes"];
export type RedirectPage = components["schemas"]["RedirectPage"];
export type Report = components["schemas"]["Report"];
export type ReportList = components["schemas"]["ReportList"];
export type ReportSettings = components["schemas"]["ReportSettings"];
export type ReportedService = components["schemas"]["ReportedService"];
export type ResolvedProfiles = components["schemas"]["ResolvedProfiles"];
export type Restriction = components["schemas"]["Restriction"];
export type RestrictionDetails = components["schemas"]["RestrictionDetails"];
export type ResumeRequest = components["schemas"]["ResumeRequest"];
export type RetireRequest = components["schemas"]["RetireRequest"];
export type RotationRequest = components["schemas"]["RotationRequest"];
export type RouteLimit = components["schemas"]["RouteLimit"];
export type RouterRoute = components["schemas"]["RouterRoute"];
export type Rule = components["schemas"]["Rule"];
export type Seen = components["schemas"]["Seen"];
export type SeenList = components["schemas"]["SeenList"];
export type SeenMark = components["schemas"]["SeenMark"];
export type SeenRequest = components["schemas"]["SeenRequest"];
export type Service = components["schemas"]["Service"];
export type ServiceResult = components["schemas"]["ServiceResult"];
export type Session = components["schemas"]["Session"];
export type Settings = components["schemas"]["Settings"];
export type SettingsRequest = components["schemas"]["SettingsRequest"];
export type SettleRequest = components["schemas"]["SettleRequest"];
export type Settled = components["schemas"]["Settled"];
export type Setup = components["schemas"]["Setup"];
export type SetupAdvice = components["schemas"]["SetupAdvice"];
export type Share = components["schemas"]["Share"];
export type SharedAddress = components["schemas"]["SharedAddress"];
export type SharedClients = components["schemas"]["SharedClients"];
export type Sighting = components["schemas"]["Sighting"];
export type SilentNode = components["schemas"]["SilentNode"];
export type Site = components["schemas"]["Site"];
export type SiteCertificate = components["schemas"]["SiteCertificate"];
export type SourceGuard = components["schemas"]["SourceGuard"];
export type Space = components["schemas"]["Space"];
export type SpoofedSource = components["schemas"]["SpoofedSource"];
export type SpoofingOverview = components["schemas"]["SpoofingOverview"];
export type SpoofingVM = components["schemas"]["SpoofingVM"];
export type Stall = components["schemas"]["Stall"];
export type Standing = components["schemas"]["Standing"];
export type Status = components["schemas"]["Status"];
export type StepInForce = components["schemas"]["StepInForce"];
export type StepRequest = components["schemas"]["StepRequest"];
export type StillBlocked = components["schemas"]["StillBlocked"];
export type StoppedDebtor = components["schemas"]["StoppedDebtor"];
export type StoppedDebtors = components["schemas"]["StoppedDebtors"];
export type StoredImage = components["schemas"]["StoredImage"];
export type Successor = components["schemas"]["Successor"];
export type Successors = components["schemas"]["Successors"];
export type Suspension = components["schemas"]["Suspension"];
export type SynProxy = components["schemas"]["SynProxy"];
export type SyncResult = components["schemas"]["SyncResult"];
export type TakenReport = components["schemas"]["TakenReport"];
export type Target = components["schemas"]["Target"];
export type TaskRequest = components["schemas"]["TaskRequest"];
export type Tenancy = components["schemas"]["Tenancy"];
export type Terms = components["schemas"]["Terms"];
export type TestResult = components["schemas"]["TestResult"];
export type Text = components["schemas"]["Text"];
export type TextColumn = components["schemas"]["TextColumn"];
export type ThresholdOverride = components["schemas"]["ThresholdOverride"];
export type ThresholdOverrides = components["schemas"]["ThresholdOverrides"];
export type Timeline = components["schemas"]["Timeline"];
export type Token = components["schemas"]["Token"];
export type TokenRequest = components["schemas"]["TokenRequest"];
export type TokenRotation = components["schemas"]["TokenRotation"];
export type Traffic = components["schemas"]["Traffic"];
export type TrafficAmount = components["schemas"]["TrafficAmount"];
export type TrafficCounting = components["schemas"]["TrafficCounting"];
export type TrafficDay = components["schemas"]["TrafficDay"];
export type TrafficDays = components["schemas"]["TrafficDays"];
export type TrafficGap = components["schemas"]["TrafficGap"];
export type TrafficLine = components["schemas"]["TrafficLine"];
export type TrafficOfMonth = components["schemas"]["TrafficOfMonth"];
export type TrafficOfVM = components["schemas"]["TrafficOfVM"];
export type TrafficQuota = components["schemas"]["TrafficQuota"];
export type TrafficShare = components["schemas"]["TrafficShare"];
export type TrafficSource = components["schemas"]["TrafficSource"];
export type TrafficStatement = components["schemas"]["TrafficStatement"];
export type TrafficSums = components["schemas"]["TrafficSums"];
export type TrafficWaiver = components["schemas"]["TrafficWaiver"];
export type TrustedAddresses = components["schemas"]["TrustedAddresses"];
export type TrustedNames = components["schemas"]["TrustedNames"];
export type UnblockRequest = components["schemas"]["UnblockRequest"];
export type Unblocking = components["schemas"]["Unblocking"];
export type Unconfirmed = components["schemas"]["Unconfirmed"];
export type Uncounted = components["schemas"]["Uncounted"];
export type Unknown = components["schemas"]["Unknown"];
export type Upgrade = components["schemas"]["Upgrade"];
export type UpgradeTimer = components["schemas"]["UpgradeTimer"];
export type Upstream = components["schemas"]["Upstream"];
export type UpstreamLimit = components["schemas"]["UpstreamLimit"];
export type UpstreamRoute = components["schemas"]["UpstreamRoute"];
export type Usage = components["schemas"]["Usage"];
export type UsageList = components["schemas"]["UsageList"];
export type Used = components["schemas"]["Used"];
export type UsedThere = components["schemas"]["UsedThere"];
export type User = components["schemas"]["User"];
export type UserRequest = components["schemas"]["UserRequest"];
export type VM = components["schemas"]["VM"];
export type VMAnswers = components["schemas"]["VMAnswers"];
export type VMDetail = components["schemas"]["VMDetail"];
export type VMKeptHome = components["schemas"]["VMKeptHome"];
export type VMLink = components["schemas"]["VMLink"];
export type VMLinks = components["schemas"]["VMLinks"];
export type VMMove = components["schemas"]["VMMove"];
export type VMOverview = components["schemas"]["VMOverview"];
export type VMPatchRequest = components["schemas"]["VMPatchRequest"];
export type VMRequest = components["schemas"]["VMRequest"];
export type VMRoutes = components["schemas"]["VMRoutes"];
export type VMUnlinked = components["schemas"]["VMUnlinked"];
export type Victim = components["schemas"]["Victim"];
export type VmBilling = components["schemas"]["VmBilling"];
export type VmQuotas = components["schemas"]["VmQuotas"];
export type VmService = components["schemas"]["VmService"];
export type Volume = components["schemas"]["Volume"];
export type VolumeFolders = components["schemas"]["VolumeFolders"];
export type VolumeRestore = components["schemas"]["VolumeRestore"];
export type VolumeResult = components["schemas"]["VolumeResult"];
export type VolumeSpec = components["schemas"]["VolumeSpec"];
export type VolumeState = components["schemas"]["VolumeState"];
export type VolumeUse = components["schemas"]["VolumeUse"];
export type WatchOnly = components["schemas"]["WatchOnly"];
export type WatchOnlyRequest = components["schemas"]["WatchOnlyRequest"];
export type Whoami = components["schemas"]["Whoami"];
export type WholeReport = components["schemas"]["WholeReport"];
export type WorkerRoute = components["schemas"]["WorkerRoute"];
export type Would = components["schemas"]["Would"];
export type WouldBlock = components["schemas"]["WouldBlock"];
