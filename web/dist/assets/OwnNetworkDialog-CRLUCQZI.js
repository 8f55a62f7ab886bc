import"./index-CU0CBjJD.js";import{N as t}from"./NetworkDialog-CBw5_GF4.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
