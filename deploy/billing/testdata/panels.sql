-- The columns that the presets read, and those that could be mistaken for them. Names, types and keys are those of the modules' versions in
-- docs/guides/panels.md.

-- WHMCS. Virtualizor and SolusVM use its custom fields.
CREATE TABLE tblproducts (id INT PRIMARY KEY, servertype TEXT);
CREATE TABLE tblservers (id INT PRIMARY KEY, type TEXT);
CREATE TABLE tblhosting (id INT PRIMARY KEY, userid INT, packageid INT, server INT, domainstatus TEXT, dedicatedip TEXT);
CREATE TABLE tblcustomfields (id INT PRIMARY KEY, type TEXT, relid INT, fieldname TEXT, adminonly TEXT, showorder TEXT);
CREATE TABLE tblcustomfieldsvalues (fieldid INT, relid INT, value TEXT);
CREATE TABLE mod_pvewhmcs_vms (id INT UNSIGNED PRIMARY KEY, vmid INT UNSIGNED, node_id INT UNSIGNED, user_id INT UNSIGNED NOT NULL);
CREATE TABLE mod_virtfusion_direct (service_id BIGINT UNSIGNED, server_id BIGINT UNSIGNED, server_object LONGTEXT, KEY (service_id));

-- FOSSBilling
CREATE TABLE product (id BIGINT PRIMARY KEY, type VARCHAR(255));
CREATE TABLE client_order (id BIGINT PRIMARY KEY, client_id BIGINT, product_id BIGINT, service_id BIGINT, service_type TEXT, status TEXT);
CREATE TABLE client_order_meta (id BIGINT PRIMARY KEY, client_order_id BIGINT, name VARCHAR(255), value TEXT);
CREATE TABLE service_proxmox (id BIGINT PRIMARY KEY, order_id BIGINT, server_id BIGINT, template_vmid BIGINT, vmid BIGINT);
CREATE TABLE service_proxmox_server (id BIGINT PRIMARY KEY);

-- Blesta
CREATE TABLE services (id INT UNSIGNED PRIMARY KEY, client_id INT UNSIGNED NOT NULL, module_row_id INT UNSIGNED NOT NULL,
    status ENUM('active', 'canceled', 'pending', 'suspended', 'in_review') NOT NULL) COLLATE utf8_unicode_ci;
CREATE TABLE service_fields (service_id INT UNSIGNED, `key` VARCHAR(32), value MEDIUMTEXT NOT NULL,
    PRIMARY KEY (service_id, `key`)) COLLATE utf8_unicode_ci;
